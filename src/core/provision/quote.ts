// The words of a step's launch text. That text is one line, which run-step.sh evaluates with two arguments.

/** Expands to the path of the step's payload. */
export const payloadFile = '"$1"';
export const newline = '"$2"';

/** One shell word on one line. */
export function quote(text: string): string {
  return `'${text.replaceAll("'", `'\\''`).replaceAll('\n', `'${newline}'`)}'`;
}

/** Joins commands into one line. */
export function sequence(...commands: readonly string[]): string {
  return commands.join('; ');
}
