// Quoting for the launch text of a step.

/** One shell word on one line. run-step.sh passes a newline as `$2`. */
export function quote(text: string): string {
  return `'${text.replaceAll("'", `'\\''`).replaceAll('\n', `'"$2"'`)}'`;
}
