import { mkdirSync, rmSync, symlinkSync, truncateSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { beforeEach, expect, test } from 'vitest';
import { loadManifest } from '../../../../src/api/manifest.ts';
import { readSteps } from '../../../../src/api/provisioning.ts';
import { createManifestFiles } from '../../../../src/host/files/inputs.ts';
import { createIdentifiers } from '../../../../src/host/system/clock-ids.ts';
import { temporaryDirectory } from '../../../fakes/temporary-directory.ts';
import { reasonsOf, valueOf } from '../../../unit/engine/lab.ts';
import { withSteps } from '../../../unit/engine/provision/steps-lab.ts';
import { fullTest } from '../../../setup/tiers.ts';

const steps = ['name: declared, playbook: plays/site.yml, inputs: [roles]', 'name: other, playbook: plays/site.yml'];
const layout = { home: '/nonexistent', cache: '/nonexistent' };
const ports = { layout, manifests: createManifestFiles(process.stdin), identifiers: createIdentifiers() };
let cwd = '';

function write(name: string, text: string): void {
  mkdirSync(dirname(join(cwd, name)), { recursive: true });
  writeFileSync(join(cwd, name), text);
}

const read = async () => readSteps(ports, valueOf(await loadManifest(ports, { file: null, cwd })), {});

beforeEach(() => {
  cwd = temporaryDirectory('paddock-inputs-');
  write('paddock.yml', withSteps(steps));
  write('plays/site.yml', '[]');
  write('roles/db/tasks/main.yml', '[]');
});

test.each([
  ['roles/db/tasks/main.yml', 'a: 1', true],
  ['group_vars/all.yml', 'a: 1', true],
  ['plays/host_vars/meta.yml', 'a: 1', true],
  ['ansible.cfg', '[defaults]', true],
  ['paddock.yml', withSteps(steps, { vars: 'pg_version: 17' }), true],
  ['README.md', 'text', false],
])('the inputs of a playbook after an edit of %s', async (file, text, areChanged) => {
  const before = valueOf(await read()).playbooks;
  write(file, text);
  const after = valueOf(await read()).playbooks;
  expect([...after.keys()]).toEqual(['declared']);
  expect(JSON.stringify([...after]) !== JSON.stringify([...before])).toBe(areChanged);
});

test('a missing input is an error', async () => {
  rmSync(join(cwd, 'roles'), { recursive: true });
  expect(reasonsOf(await read())).toEqual(['step_file_unusable']);
});

const digests = async () => JSON.stringify([...valueOf(await read()).playbooks]);

test.each([
  ['roles/app', '../shared'],
  ['group_vars/all.yml', '../shared/all.yml'],
  ['plays/host_vars', '../shared'],
])('an edit behind the link %s changes the inputs', async (link, target) => {
  write('shared/all.yml', 'a: 1');
  mkdirSync(dirname(join(cwd, link)), { recursive: true });
  symlinkSync(target, join(cwd, link));
  const before = await digests();
  write('shared/all.yml', 'a: 2');
  expect(await digests()).not.toBe(before);
});

fullTest('inputs may have dangling and circular links, and more data than a copy', async () => {
  for (const [link, target] of Object.entries({ up: '..', self: 'self', gone: 'absent' }))
    symlinkSync(target, join(cwd, 'roles', link));
  const before = await digests();
  expect(await digests()).toBe(before);
  write('image', '');
  truncateSync(join(cwd, 'image'), 257 * 2 ** 20);
  expect(await digests()).not.toBe(before);
});

test('on the control node, every file that is sent is an input', async () => {
  write('paddock.yml', withSteps(['name: a, playbook: plays/site.yml, run_on: control, inputs: []']));
  const before = await digests();
  write('.git/HEAD', 'main');
  expect(await digests()).toBe(before);
  write('.env', 'A=1');
  expect(await digests()).not.toBe(before);
});
