import { cpSync, mkdirSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { paddock } from '../../../contract/library/built-library.ts';
import { openLab } from '../../../lab/open-lab.ts';
import { oneNode } from '../../../lab/two-nodes.ts';

const lab = openLab({ manifest: oneNode, homeName: '.paddock' });
afterAll(() => lab.close());
const [original, copy, moved] = ['original', 'copy', 'moved'].map((name) => join(lab.folder, name));

async function run(cwd, line, env = {}) {
  const { exit, json } = await lab.runJson(line, { cwd, env: { PADDOCK_HOME: undefined, ...env } });
  return { exit, ...json };
}

test("a copy of a project cannot delete the original's lab by accident", async () => {
  for (const project of [original, copy]) {
    mkdirSync(join(project, 'test'), { recursive: true });
    cpSync(lab.manifest, join(project, 'paddock.yml'));
  }
  expect(await run(original, 'up')).toMatchObject({ exit: 0 });
  const { version } = lab.state();

  for (const line of ['purge --yes', 'destroy --yes', 'recreate --yes']) {
    const refused = await run(copy, line);
    expect(refused).toMatchObject({ exit: 4, reason: 'lab_of_other_project', left: 'nothing' });
    expect(refused.message).toMatch(new RegExp(`${original},.*${copy}`, 'u'));
    expect(refused.next).toEqual(['paddock up --lab copy']);
  }
  const opened = await paddock.openLab({ cwd: join(copy, 'test'), env: { ...lab.env, PADDOCK_HOME: undefined } });
  await expect(opened.purge({ yes: true })).rejects.toMatchObject({ reason: 'lab_of_other_project' });
  expect([lab.state().version, lab.vms().length]).toEqual([version, 1]);
});

test("the library's lab . never selects the original's lab", async () => {
  const open = (project) =>
    paddock.openLab({ lab: '.', cwd: join(project, 'test'), env: { ...lab.env, PADDOCK_HOME: undefined } });
  expect(await (await open(original)).status()).toMatchObject({ lab: 'default' });
  const separate = await open(copy);
  expect(await separate.plan()).toMatchObject({
    source: { path: join(copy, 'paddock.yml') },
    nodes: [{ outcome: 'create' }],
  });
  await separate.purge({ yes: true });
  expect(lab.vms()).toHaveLength(1);
});

test("the copy overwrites the original's data only if it names the lab", async () => {
  await lab.guest('meta', 'echo original >/var/db', { sudo: true });
  const step = 'vm_provision: [{ name: init, run: "echo copy >/var/db", sudo: true }]';
  writeFileSync(join(copy, 'paddock.yml'), oneNode.replace('vm_disks: []', `vm_disks: [], ${step}`));
  for (const line of ['up --yes', 'provision', 'fault disk meta / --errors'])
    expect(await run(copy, line)).toMatchObject({ exit: 4, reason: 'lab_of_other_project', left: 'nothing' });
  expect(await lab.guest('meta', 'cat /var/db')).toBe('original\n');
  expect(await run(copy, 'provision --lab default')).toMatchObject({ exit: 0 });
  expect(await lab.guest('meta', 'cat /var/db')).toBe('copy\n');
});

test('stop --force keeps suspended memory if --lab names another lab than PADDOCK_HOME', async () => {
  const bootId = async () => (await lab.run(['exec', 'meta', '--', 'cat', '/proc/sys/kernel/random/boot_id'])).stdout;
  const before = await bootId();
  expect(before).toMatch(/^[\da-f-]{36}\n$/u);
  const stopOther = () => run(original, 'stop --force --lab other', { PADDOCK_HOME: lab.home });
  expect(await run(original, 'suspend')).toMatchObject({ exit: 0 });
  expect(await stopOther()).toMatchObject({ exit: 4, reason: 'lab_ambiguous', left: 'nothing' });
  expect(await run(original, 'resume')).toMatchObject({ exit: 0 });
  expect(await bootId()).toBe(before);
  expect(await stopOther()).toMatchObject({ exit: 0 });
});

test('a moved project keeps its lab, and its clone follows', async () => {
  for (const line of ['stop', 'export lab.tar.gz', 'clone exp'])
    expect(await run(original, line)).toMatchObject({ exit: 0 });
  renameSync(original, moved);
  expect((await run(moved, 'status')).next).toEqual([`paddock attach default ${moved}`]);
  expect(await run(moved, 'attach default')).toMatchObject({ moved: ['exp'], switchedFrom: null });
  expect(await run(moved, 'status')).toMatchObject({ lab: 'default' });
});

test('a command that names the lab may delete it from the copy', async () => {
  expect(await run(copy, 'destroy --yes', { PADDOCK_LAB: 'default' })).toMatchObject({ exit: 0 });
  expect(await run(copy, 'purge --yes --lab default')).toMatchObject({ exit: 0 });
  expect(lab.vms()).toEqual([]);
});

test("an import replaces the project's lab only if that is empty", async () => {
  for (const name of ['again', 'another']) {
    expect(await run(moved, `import lab.tar.gz --no-start --lab ${name}`)).toMatchObject({ exit: 0 });
    expect(await run(moved, 'status')).toMatchObject({ lab: 'again', nodes: [{ name: 'meta' }] });
  }
});
