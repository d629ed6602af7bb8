import { execFileSync } from 'node:child_process';
import { chmodSync, mkdirSync, readFileSync, readlinkSync, statSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { rootCertificates } from 'node:tls';
import { beforeEach, expect, test } from 'vitest';
import { renderStepInput } from '../../../../src/core/provision/launch.ts';
import { inspectStepFile, inspectTree, readCertificates } from '../../../../src/host/provision/files.ts';
import { createStepHost } from '../../../../src/host/provision/step-host.ts';
import { createPrograms } from '../../../../src/host/system/exec.ts';
import { temporaryDirectory } from '../../../fakes/temporary-directory.ts';
import { reasonsOf, valueOf } from '../../../unit/engine/lab.ts';
import { copyLaunch } from '../../guest-scripts/copy-launch.ts';
import { packed } from './packed.ts';

const odd = `@-a 'b' "$(c)" é\n${'x'.repeat(120)}`;
let root: string;
const at = (name) => join(root, name);
const inspect = (name, kind) =>
  (kind === 'copy' ? inspectTree : inspectStepFile)({
    subject: 'step a',
    path: at(name),
    source: 'contents',
    excluded: [],
  });

beforeEach(() => {
  root = temporaryDirectory('paddock-steps-');
  for (const name of ['conf/sub', 'conf/node_modules', 'empty', 'guest']) mkdirSync(at(name), { recursive: true });
  writeFileSync(at(`conf/sub/${odd}`), 'a\r\n');
  writeFileSync(at('conf/secret'), '\uFEFFpw\r\n');
  symlinkSync('/etc/hostname', at('conf/link'));
});

/** Runs the launch text as run-step.sh does, with `guest` as the home directory. */
function launch(command, variables = {}) {
  const line = renderStepInput({ command, variables }, 0).split('\n').slice(1, -1);
  expect(line).toHaveLength(1);
  return execFileSync('sh', ['-c', 'eval "$3"', 'paddock', at('payload'), '\n', line[0]], {
    cwd: at('guest'),
    encoding: 'utf8',
  });
}

async function copy(name, source, to) {
  const path = at(name);
  writeFileSync(at('payload'), await packed({ subject: 'step a', path, source, excluded: [at('conf/secret')] }));
  launch(copyLaunch({ source, path, mode: 0o640, to }));
}

test.each([
  ['contents', "~/it's $x", "it's $x"],
  ['directory', '-d', '-d/conf'],
])('a copy of a directory as %s to %s keeps names, bytes and links, and omits secrets', async (source, to, result) => {
  await copy('conf', source, to);
  expect(readFileSync(at(`guest/${result}/sub/${odd}`), 'utf8')).toBe('a\r\n');
  expect(readlinkSync(at(`guest/${result}/link`))).toBe('/etc/hostname');
  expect(() => statSync(at(`guest/${result}/secret`))).toThrow('ENOENT');
});

test('an empty directory is copied', async () => {
  await copy('empty', 'contents', 'new');
  expect(statSync(at('guest/new')).isDirectory()).toBe(true);
});

test.each([
  ['a/b', 'a/b'],
  ['a/', `a/${odd}`],
  ['~', odd],
])('a file is copied to %s, and an existing file keeps its mode', async (to, result) => {
  await copy(`conf/sub/${odd}`, 'file', to);
  expect(statSync(at(`guest/${result}`)).mode & 0o777).toBe(0o640);
  chmodSync(at(`guest/${result}`), 0o600);
  await copy(`conf/sub/${odd}`, 'file', to);
  expect([statSync(at(`guest/${result}`)).mode & 0o777, readFileSync(at(`guest/${result}`), 'utf8')]).toEqual([
    0o600,
    'a\r\n',
  ]);
});

test('variables stay text', () => {
  const value = `${odd}\\ \`id\`\n`;
  expect(launch('printf %s "$A$NL$B"', { A: value, NL: 'own', B: '\n' })).toBe(`${value}own\n`);
});

test('the digest of a directory follows its contents and executable bits', async () => {
  const digests = [];
  const edits = [
    () => undefined,
    () => writeFileSync(at('conf/secret'), 'x'),
    () => chmodSync(at('conf/secret'), 0o755),
    () => undefined,
  ];
  for (const edit of edits) {
    edit();
    digests.push(valueOf(await inspect('conf', 'copy')).digest);
  }
  expect(digests.map((digest) => digests.indexOf(digest))).toEqual([0, 1, 2, 2]);
});

test('CRLF and a byte order mark do not change a script', async () => {
  writeFileSync(at('unix'), '#!/bin/sh\necho\n');
  writeFileSync(at('windows'), '\uFEFF#!/bin/sh\r\necho\r\n');
  expect(valueOf(await inspect('windows', 'script'))).toEqual({
    ...valueOf(await inspect('unix', 'script')),
    path: at('windows'),
  });
});

test.each([
  ['absent', 'script'],
  ['absent', 'copy'],
  ['conf', 'playbook'],
])('%s is refused as a %s', async (name, kind) => {
  expect(reasonsOf(await inspect(name, kind))).toEqual(['step_file_unusable']);
});

test('only the certificates of a file are read', async () => {
  writeFileSync(at('ca.pem'), `-----BEGIN PRIVATE KEY-----\nAAAA\n-----END PRIVATE KEY-----\n${rootCertificates[0]}\n`);
  const pem = valueOf(await readCertificates({ subject: 'vm_ca_certs', path: at('ca.pem') }));
  expect(pem.replaceAll('\n', '')).toBe(rootCertificates[0].replaceAll('\n', ''));
  expect(reasonsOf(await readCertificates({ subject: 'vm_ca_certs', path: at('conf/secret') }))).toEqual([
    'step_file_unusable',
  ]);
});

test('a secret file loses its byte order mark and last line break, and an empty variable is no secret', async () => {
  const host = createStepHost(createPrograms(), { EMPTY: '' }, null, root);
  expect(await host.readSecret({ fromFile: 'conf/secret' }, root)).toMatchObject({ value: 'pw' });
  expect(await host.readSecret({ fromEnv: 'EMPTY' }, root)).toHaveProperty('problem');
});
