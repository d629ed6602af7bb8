import { cpSync, mkdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { openLab } from '../../../lab/open-lab.ts';
import { oneNode } from '../../../lab/two-nodes.ts';

const lab = openLab({ manifest: oneNode }).named('original');
afterAll(() => lab.close());
const [original, copy, moved] = ['original', 'copy', 'moved'].map((name) => join(lab.folder, name));

async function run(cwd, line, env = {}) {
  const { exit, json } = await lab.runJson(line, { cwd, env: { PADDOCK_HOME: undefined, ...env } });
  return { exit, ...json };
}

test("a copy of a project cannot delete the original's lab by accident", async () => {
  for (const project of [original, copy]) {
    mkdirSync(project);
    cpSync(lab.manifest, join(project, 'paddock.yml'));
  }
  rmSync(lab.manifest);
  expect(await run(original, 'up')).toMatchObject({ exit: 0 });
  const before = [lab.state(), lab.vms()];

  for (const line of ['purge --yes', 'destroy --yes']) {
    expect(await run(copy, line), line).toMatchObject({ exit: 0 });
    expect(await run(lab.folder, line), line).toMatchObject({ exit: 2, reason: 'lab_not_selected' });
  }
  for (const line of ['recreate --yes', 'fault disk meta / --errors', 'stop --force']) await run(copy, line);
  expect(await run(copy, 'purge --yes')).toMatchObject({ exit: 0 });
  expect([lab.state(), lab.vms()]).toEqual(before);
});

test("the copy overwrites the original's data only if it names the lab", async () => {
  await lab.guest('meta', 'echo original >/var/db', { sudo: true });
  const step = 'vm_provision: [{ name: init, run: "echo copy >/var/db", sudo: true }]';
  writeFileSync(join(copy, 'paddock.yml'), oneNode.replace('vm_disks: []', `vm_disks: [], ${step}`));
  for (const line of ['up --yes', 'provision']) expect(await run(copy, line), line).toMatchObject({ exit: 0 });
  expect(await lab.named('copy').guest('meta', 'cat /var/db')).toBe('copy\n');
  expect(await run(copy, 'purge --yes')).toMatchObject({ exit: 0 });
  expect(await lab.guest('meta', 'cat /var/db')).toBe('original\n');
  expect(await run(copy, 'provision --lab original')).toMatchObject({ exit: 0 });
  expect(await lab.guest('meta', 'cat /var/db')).toBe('copy\n');
});

test('stop --force keeps suspended memory if --lab names another lab than PADDOCK_HOME', async () => {
  const bootId = () => lab.guest('meta', 'cat /proc/sys/kernel/random/boot_id');
  const before = await bootId();
  expect(before).toMatch(/^[\da-f-]{36}\n$/u);
  const stop = (name) => run(original, `stop --force --lab ${name}`, { PADDOCK_HOME: lab.home });
  expect(await run(original, 'suspend')).toMatchObject({ exit: 0 });
  expect(await stop('other')).toMatchObject({ exit: 4, reason: 'lab_ambiguous', left: 'nothing' });
  expect(await run(original, 'resume')).toMatchObject({ exit: 0 });
  expect(await bootId()).toBe(before);
  expect(await stop('other')).toMatchObject({ exit: 4, reason: 'lab_ambiguous', left: 'nothing' });
  expect(lab.vms()).toHaveLength(1);
  expect(await stop('original')).toMatchObject({ exit: 0 });
  expect(lab.vms()).toEqual([]);
});

test('a moved project keeps its lab, and its clone follows', async () => {
  for (const line of ['export lab.tar.gz', 'clone exp']) expect(await run(original, line)).toMatchObject({ exit: 0 });
  renameSync(original, moved);
  expect(await run(moved, 'status')).toMatchObject({ lab: 'original', nodes: [{ name: 'meta' }] });
  const { labs } = await run(lab.folder, 'list');
  expect(labs).toMatchObject(['exp', 'original'].map((name) => ({ name, project: moved })));
});

test('a command that names the lab may delete it from the copy', async () => {
  expect(await run(copy, 'destroy --yes', { PADDOCK_LAB: 'original' })).toMatchObject({ exit: 0 });
  expect(await run(copy, 'purge --yes --lab original')).toMatchObject({ exit: 0 });
  expect((await run(copy, 'list')).labs).toMatchObject([{ name: 'exp' }]);
});

test("an import replaces the project's lab only if that is empty", async () => {
  for (const name of ['again', 'another']) {
    expect(await run(moved, `import lab.tar.gz --no-start --lab ${name}`)).toMatchObject({ exit: 0 });
    expect(await run(moved, 'status')).toMatchObject({ lab: 'again', nodes: [{ name: 'meta' }] });
  }
});
