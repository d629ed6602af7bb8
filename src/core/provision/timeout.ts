// Reads a time limit. Specs load this file, so it imports nothing.

const secondsPerUnit: { readonly [unit: string]: number } = { s: 1, m: 60, h: 3600 };
const maxTimeoutSeconds = 24 * 3600;

/** Parses `90`, `90s`, `10 min` or `1h30m` into seconds. Null unless the time is from 1 s to 24 h. */
export function parseTimeout(text: string): number | null {
  const part = /(\d{1,6}(?:\.\d+)?) ?(?:(h)(?:ours?|rs?)?|(m)(?:in(?:ute)?s?)?|s(?:ec(?:ond)?s?)?|$) ?/guy;
  let seconds = 0;
  let length = 0;
  for (const [whole, amount, hours, minutes] of text.toLowerCase().matchAll(part)) {
    seconds += Number(amount) * (secondsPerUnit[hours ?? minutes ?? 's'] ?? 1);
    length += whole.length;
  }
  const isValid = length === text.length && Number.isInteger(seconds) && seconds >= 1 && seconds <= maxTimeoutSeconds;
  return isValid ? seconds : null;
}

/** The problem of a value of `--timeout`, as a rule of a spec returns it. */
export function timeoutProblem(text: string | null): string | false {
  return (
    text !== null && parseTimeout(text) === null && `--timeout ${text}: expected 1s to 24h, for example 90s, 10m or 2h`
  );
}
