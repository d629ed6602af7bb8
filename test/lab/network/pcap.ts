import { execFileSync } from 'node:child_process';

/** Decodes a capture with tshark, which fails on a damaged file. Returns the fields of each matching frame. */
export function decodeCapture(file: string, filter: string, ...fields: readonly string[]): readonly string[] {
  const args = [
    '-n',
    '-r',
    file,
    '-Y',
    filter,
    '-T',
    'fields',
    '-E',
    'separator=/s',
    ...fields.flatMap((field) => ['-e', field]),
  ];
  const output = execFileSync('tshark', args, { encoding: 'utf8', stdio: 'pipe', maxBuffer: 2 ** 26 });
  return output.split('\n').filter((line) => line !== '');
}
