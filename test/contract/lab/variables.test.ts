import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { readVariables } from '../../../src/lab/variables.ts';
import { ok } from '../../../src/core/errors/result.ts';
import { temporaryDirectory } from '../../fakes/temporary-directory.ts';

const cwd = temporaryDirectory('paddock-dotenv-');
const caller = {
  cwd,
  env: { HOST: 'host', EMPTY: '', LATIN: 'caf\uFFFD' },
  streams: {},
  signal: new AbortController().signal,
};

function read(contents, assignments = []) {
  const files = contents.map((_, index) => `${index}.env`);
  for (const [index, file] of files.entries()) writeFileSync(join(cwd, file), contents[index]);
  return readVariables({ files, assignments }, caller);
}

test.each([
  ['', {}],
  ['\uFEFFA=1\r\nB="x\r\ny"\r\n', { A: '1', B: 'x\r\ny' }],
  ["# it's A=0\n\n  export A = a b  # note\n\t\nexport=1\n#", { A: 'a b', export: '1' }],
  ['A=\nB=""\nC= # note\nD=\'\'\nE=', { A: '', B: '', C: '# note', D: '', E: '' }],
  ['A="1\\n2"\nB=\'1\\n$A\'\nC=\'"\\\'\'\nD="#x" #c\nE=" "', { A: '1\n2', B: '1\\n$A', C: '"\'', D: '#x', E: ' ' }],
  ['A=é=="\nB={"a": 1}\nC=C:\\new\nD=it\'s', { A: 'é=="', B: '{"a": 1}', C: 'C:\\new', D: "it's" }],
  ['A="x\n# y\n\nB=z\n"\nA2=1\nA2=2', { A: 'x\n# y\n\nB=z\n', A2: '2' }],
  ['A=a#b\nCOLOR=#fff\nURL=http://x/#/home # note', { A: 'a#b', COLOR: '#fff', URL: 'http://x/#/home' }],
  ['A: b: c\nA\nUNSET\nexport OTHER', { A: 'b: c' }],
])('reads %j', async (text, variables) => {
  expect(await read([text])).toEqual(ok(variables));
});

test.each([
  'a secret',
  'HOST',
  'A-B=secret',
  '=secret',
  'A="secret',
  'A="secret\nB="b"',
  'A="a "secret""',
  'A=pa$secret',
  'A=${LAST}',
  'A=$HOST',
  'A=${secret',
  'A=${U:?secret}',
  'A=${U:-$secret}',
  'A=${OK/secret/b}',
  "A='a'secret",
  'A=${HOST:-secret}',
  'A=`secret`',
  'A="\\0123secret"',
  `A=${'${U:-'.repeat(40)}secret${'}'.repeat(40)}`,
])('refuses %j with its line, and without its value', async (line) => {
  const { failures } = await read([`OK="1\n2"\n${line}\nLAST=1\n`]);
  expect(failures).toEqual([{ reason: 'path_unusable', path: '0.env', problem: expect.stringMatching(/^line 3 /u) }]);
  expect(failures[0].problem).not.toContain('secret');
});

// The results are those of `docker compose config`.
test.each([
  ['"http://${A}:1/$A"', 'http://a:1/a'],
  ['${U:-d e}|${E:-d}|${E-d}|${U-d}|${A:-$U}', 'd e|d||d|a'],
  ['${A:+y}|${E+y}|${E:+y}|${A:?no}', 'y|y||a'],
  ['${U:-${E:-$A}}|${U:-{x}}', 'a|{x}'],
  ['${B:-${C:-${D:-x}}}', 'x'],
  ['"$(date)"', '$(date)'],
  ["'it\\'s'", "it's"],
  ["'$A'", '$A'],
  ['$L $$A $1 $', '$A$& $A $1 $'],
  [String.raw`"\$A \"\t\\n\q"`, '$A "\t\\n\\q'],
  ['\u00A0b', 'b'],
])('expands %j', async (written, V) => {
  expect(await read(["A=a\nE=\nL='$A$&'", `V=${written}`])).toMatchObject(ok({ V }));
});

test('a reference has the value of an option', async () => {
  expect(await read(['A=1\nB=$A$HOST'], ['A=2', 'HOST'])).toEqual(ok({ A: '2', B: '2host', HOST: 'host' }));
});

test('a reference to an earlier line is refused if Compose would take another value from the host', async () => {
  const text = 'HOST=own\nA=$HOST';
  expect(await read([text])).toMatchObject({ failures: [{ problem: expect.stringMatching(/^line 2 .* -e HOST/u) }] });
  expect(await read([text], ['HOST'])).toEqual(ok({ HOST: 'host', A: 'host' }));
  expect(await read([text], ['HOST=own'])).toEqual(ok({ HOST: 'own', A: 'own' }));
  expect(await read(['HOST=host\nA=$HOST'])).toEqual(ok({ HOST: 'host', A: 'host' }));
});

test('a long run of spaces is read, and references cannot exhaust the memory', async () => {
  const A = `a${' '.repeat(1_000_000)}b`;
  expect(await read([`A=${A}`])).toEqual(ok({ A }));
  const { failures } = await read([`A=a\n${'A=$A$A\n'.repeat(99)}`]);
  expect(failures).toMatchObject([{ problem: expect.stringMatching(/^line 21 /u) }]);
});

test('refuses other encodings, and a missing file', async () => {
  for (const bytes of [Buffer.from('A=1', 'utf16le'), Buffer.from('A=é', 'latin1')])
    expect(await read([bytes])).toMatchObject({ failures: [{ reason: 'path_unusable' }] });
  const missing = await readVariables({ files: ['absent'], assignments: [] }, caller);
  expect(missing).toMatchObject({ failures: [{ reason: 'path_unusable', path: 'absent' }] });
});

test('later files win, and options win over files', async () => {
  const variables = await read(['A=1\nB=1\nC=1', 'B=2\nC=2'], ['C=3', 'C=a=b', 'HOST', 'EMPTY', 'D=']);
  expect(variables).toEqual(ok({ A: '1', B: '2', C: 'a=b', HOST: 'host', EMPTY: '', D: '' }));
});

test.each(['UNSET', 'LATIN', 'toString', '', '=a', '1=a', 'A B=a'])('refuses -e %j', async (assignment) => {
  expect(await read([], [assignment])).toMatchObject({ failures: [{ reason: 'usage_error' }] });
});
