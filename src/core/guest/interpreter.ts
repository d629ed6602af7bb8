// Scripts are started through their interpreter, because a guest may store them on a `noexec` mount.

/** Linux reads no more of a file to find its `#!` line. */
const headerBytes = 256;

/** The words that precede the script's path. As in Linux, a `#!` line gives at most one argument. A binary has none. */
export function interpreterOf(script: Uint8Array | string): readonly string[] {
  const line = firstLine(script);
  if (line.includes('\0')) return [];
  const [, program = '/bin/sh', argument = ''] = /^#![ \t]*([^ \t]+)[ \t]*(.*?)[ \t]*$/su.exec(line) ?? [];
  return argument === '' ? [program] : [program, argument];
}

/** True for a binary, and for a script whose `#!` line names a program. */
export function selectsInterpreter(script: Uint8Array | string): boolean {
  return /^#![ \t]*[^ \t]|\0/u.test(firstLine(script));
}

function firstLine(script: Uint8Array | string): string {
  const header = script.slice(0, headerBytes);
  return (typeof header === 'string' ? header : new TextDecoder().decode(header)).split('\n', 1)[0] ?? '';
}
