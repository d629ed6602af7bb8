// Reads real files, and checks what a miss would name after each edit.
import { chmodSync, mkdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { beforeEach, expect, test } from 'vitest';
import { readSteps } from '../../../src/lab/provisioning.ts';
import { changedParts } from '../../../src/core/provision/parts.ts';
import { inspectStepFile, inspectTree } from '../../../src/host/provision/files.ts';
import { sha256 } from '../../fakes/model-ports.ts';
import { temporaryDirectory } from '../../fakes/temporary-directory.ts';
import { resolved, valueOf } from '../../unit/engine/lab.ts';
import { withSteps } from '../../unit/engine/provision/steps-lab.ts';

const text = withSteps([
  'name: a, copy: conf/, to: /etc',
  'name: b, script: b.sh, env: { TOKEN: { from_file: token } }',
  'name: p, playbook: site.yml, inputs: [roles]',
]);
let directory: string;

function write(name: string, data = 'edited'): void {
  mkdirSync(dirname(join(directory, name)), { recursive: true });
  writeFileSync(join(directory, name), data);
}

beforeEach(() => {
  directory = temporaryDirectory('paddock-parts-');
  for (const name of ['conf/a/x', 'conf/y', 'b.sh', 'token', 'site.yml', 'roles/db/main.yml', 'group_vars/all.yml'])
    write(name, 'first');
  symlinkSync('../token', join(directory, 'roles/token'));
});

async function read() {
  const manifests = { inspectStepFile, inspectTree, expandPath: async (path, base) => resolve(base, path) };
  const ports = { manifests, identifiers: { sha256 }, layout: { home: '/none/lab', cache: '/none/cache' } };
  const manifest = { desired: resolved(text), inventory: { directory, path: null, text } };
  const { provisioning, playbooks } = valueOf(await readSteps(ports, manifest, {}));
  const { declared, confidential } = playbooks.get('p');
  return { stored: [...provisioning.steps.flatMap(({ parts }) => parts), ...declared], confidential };
}

test.each([
  [['conf/a/x'], [], () => write('conf/a/x')],
  [['conf/y'], [], () => chmodSync(join(directory, 'conf/y'), 0o700)],
  [['conf/a/new added'], [], () => write('conf/a/new')],
  [['conf/a removed'], [], () => rmSync(join(directory, 'conf/a'), { recursive: true })],
  [['b.sh'], [], () => write('b.sh')],
  [['site.yml'], [], () => write('site.yml')],
  [['roles/db/main.yml'], [], () => write('roles/db/main.yml')],
  [[], ['group_vars/all.yml'], () => write('group_vars/all.yml')],
  [[], ['a secret file in roles'], () => write('token')],
])('an edit changes the fast digests of %j and the slow digests of %j', async (stored, confidential, edit) => {
  const before = await read();
  edit();
  const after = await read();
  expect(changedParts(before.stored, after.stored)).toEqual(stored);
  expect(changedParts(before.confidential, after.confidential)).toEqual(confidential);
});

test('a directory with too many files is named as a whole, and its neighbors by their files', async () => {
  for (let index = 0; index < 1001; index += 1) write(`roles/big/${index}`, '');
  const before = await read();
  write('roles/big/7');
  write('roles/db/main.yml');
  expect(changedParts(before.stored, (await read()).stored)).toEqual(['roles/big', 'roles/db/main.yml']);
  expect(JSON.stringify(before.stored).length).toBeLessThan(5000);
});
