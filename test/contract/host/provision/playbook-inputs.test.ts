import { mkdirSync, rmSync, symlinkSync, truncateSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { beforeEach, expect, test } from 'vitest';
import { loadManifest } from '../../../../src/lab/manifest.ts';
import { readSteps } from '../../../../src/lab/provisioning.ts';
import { createManifestFiles } from '../../../../src/host/project/manifest-files.ts';
import { createIdentifiers } from '../../../../src/host/system/clock-ids.ts';
import { temporaryDirectory } from '../../../fakes/temporary-directory.ts';
import { reasonsOf, valueOf } from '../../../unit/engine/lab.ts';
import { withSteps } from '../../../unit/engine/provision/steps-lab.ts';
import { releaseTest } from '../../../setup/tiers.ts';

const steps = ['name: declared, playbook: plays/site.yml, inputs: [roles]', 'name: other, playbook: plays/site.yml'];
const layout = { home: '/nonexistent', cache: '/nonexistent' };
const ports = { layout, manifests: createManifestFiles(process.stdin), identifiers: createIdentifiers() };
let cwd = '';

function write(name: string, text: string): void {
  mkdirSync(dirname(join(cwd, name)), { recursive: true });
  writeFileSync(join(cwd, name), text);
}

const read = async () => readSteps(ports, valueOf(await loadManifest(ports, { file: null, cwd })), {});

const digests = async () => JSON.stringify([...valueOf(await read()).playbooks]);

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

test.each([
  ['-i env/hosts.ini', 'env/hosts.ini', true],
  ['--inventory=env/hosts.ini', 'env/group_vars/web.yml', true],
  ['-vienv', 'env/more.ini', true],
  ['--extra-vars @env/vars.yml', 'env/vars.yml', true],
  ['-M roles:env', 'env/module', true],
  ['-i env/hosts.ini -e a=env/notes', 'env/notes', false],
])('with args: %s, the inputs after an edit of %s', async (args, file, areChanged) => {
  write('paddock.yml', withSteps([`name: a, playbook: plays/site.yml, inputs: [], args: "${args}"`]));
  write(file, 'a: 1');
  const before = await digests();
  write(file, 'a: 2');
  expect((await digests()) !== before).toBe(areChanged);
});

test('vm_ansible, its overrides and its downloads count for the cache, but are no edit of a step', async () => {
  const outside = temporaryDirectory('paddock-overrides-');
  const set = (tasks, internet) => () =>
    write(
      'paddock.yml',
      withSteps(steps, {
        vars: `vm_ansible: { local_tasks: ${tasks}, overrides: ${outside} }\n    vm_internet: [${internet}]`,
      }),
    );
  const stepDigests = async () => valueOf(await read()).provisioning.steps.map((step) => step.digests);
  const [before, keys] = [await stepDigests(), new Set([await digests()])];
  const replace = (text) => () => writeFileSync(join(outside, 'vault.yml'), text);
  for (const edit of [
    set('no', 'a.test'),
    set('x', 'a.test'),
    set('x', 'a.test, b.test'),
    replace('a'),
    replace('b'),
  ]) {
    edit();
    keys.add(await digests());
    expect(await stepDigests()).toEqual(before);
  }
  expect(keys.size).toBe(6);
});

test.each([
  ['gone', 'host', false],
  ['plays/site.yml', 'host', false],
  ['.', 'host', false],
  ['links', 'host', true],
  ['roles/', 'control', true],
  ['links', 'control', false],
  ['links/outside', 'control', false],
  ['.git/lab', 'control', false],
])('overrides: %s with run_on: %s', async (path, site, isUsable) => {
  for (const directory of ['links', '.git/lab']) write(`${directory}/a.yml`, '');
  symlinkSync(temporaryDirectory('paddock-overrides-'), join(cwd, 'links/outside'));
  const vars = `vm_ansible: { overrides: ${path} }`;
  write('paddock.yml', withSteps([`name: a, playbook: plays/site.yml, run_on: ${site}`], { vars }));
  const failures = [{ reason: 'step_file_unusable', subject: 'vm_ansible.overrides' }];
  expect(await read()).toMatchObject(isUsable ? { ok: true } : { failures });
});

test.each([
  '$ANSIBLE_VAULT;1.1;AES256\n6162\n',
  'token: !vault |\n  $ANSIBLE_VAULT;1.1;AES256\n  6162\n',
  '\0GITCRYPT\0\xff\xfe',
])('the encrypted variables %j need no key', async (text) => {
  mkdirSync(join(cwd, 'group_vars'));
  writeFileSync(join(cwd, 'group_vars/all.yml'), text, 'latin1');
  expect(await read()).toMatchObject({ ok: true });
});

test.each(['later', 'spare', '10.10.10.20', 'node-21'])(
  'the files of steps for the skipped %s need not exist',
  async (hosts) => {
    const actions = ['script: gone.sh', 'copy: gone/, to: /srv', 'playbook: gone.yml, inputs: [gone]'];
    const text = withSteps(actions.map((action, index) => `name: s${index}, hosts: ${hosts}, ${action}`));
    const spare = (vars: string) =>
      `${text}    spare: { vars: { ${vars} }, hosts: { later: { ansible_host: 10.10.10.20 }, 10.10.10.21: {} } }\n`;
    write('paddock.yml', spare('vm_skip: true'));
    expect(
      valueOf(await read())
        .provisioning.steps.slice(2)
        .map((step) => step.digests.size),
    ).toEqual([0, 0, 0]);
    write('paddock.yml', spare(''));
    expect(reasonsOf(await read())).toEqual(actions.map(() => 'step_file_unusable'));
  },
);

test('a missing input is an error', async () => {
  rmSync(join(cwd, 'roles'), { recursive: true });
  expect(reasonsOf(await read())).toEqual(['step_file_unusable']);
});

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

releaseTest('inputs may have dangling and circular links, and more data than a copy', async () => {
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
