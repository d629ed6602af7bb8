import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { manifestPath } from '../compat/released.ts';
import { writeStepFiles } from '../compat/step-files.ts';
import { openUpgradeLab } from '../lab/releases/upgrade-lab.ts';

const timeout = 20 * 60_000;
const ranOnce = 'run\nscript\nplaybook\n';

test('a snapshot, a clone and an archive of 0.3 work and repeat no step', { timeout }, async () => {
  const { lab, runRelease, released, current, expectNewerState } = openProvisionedLab();
  const inLab =
    (run, name) =>
    (...args) =>
      run('--home', join(lab.folder, '.paddock-labs', name), ...args);
  await released('up');
  const saved = await mark(released, 'saved');
  await released('snapshot', 'save', 'warm');
  await released('clone', 'old', '--snapshot', 'warm');
  const cloned = await mark(inLab(released, 'old'), 'cloned');
  await inLab(released, 'old')('suspend');
  const latest = await mark(released, 'latest');
  await released('export', 'lab.tar.gz');

  await current('snapshot', 'restore', 'warm', '--yes');
  expect(await takeOver(current)).toEqual(saved);
  await expectNewerState();

  // This clone finds the layers that the release wrote for its own clone.
  await current('clone', 'new', '--snapshot', 'warm');
  await current('purge', '--yes');
  expect(await takeOver(inLab(current, 'new'))).toEqual(saved);
  await inLab(current, 'new')('purge', '--yes');

  const old = inLab(current, 'old');
  expect(await takeOver(old)).toEqual(cloned);
  await old('restart');
  expect((await takeOver(old)).files).toBe(cloned.files);
  // The marks that the release left in the source's guest replace the lost results.
  rmSync(join(lab.folder, '.paddock-labs', 'old', 'state'), { recursive: true });
  await old('recover', '--adopt', '--yes');
  writeFileSync(join(lab.folder, 'once.yml'), readFileSync(lab.manifest, 'utf8').replaceAll(', rerun: changed', ''));
  await old('provision', '-f', 'once.yml', '--step', 'playbook', '--mark-done');
  await old('up', '-f', 'once.yml');
  expect(await old('exec', 'meta', '--', 'cat', 'ran')).toBe(ranOnce);
  await old('purge', '--yes');

  await current('import', 'lab.tar.gz');
  expect((await takeOver(current)).files).toBe(latest.files);
  await current('export', 'new.tar.gz');
  await current('purge', '--yes');
  const refused = await runRelease('import', 'new.tar.gz', '--json');
  expect(JSON.parse(refused.stdout)).toMatchObject({ reason: 'archive_newer' });
  expect(lab.vms()).toEqual([]);
});

function openProvisionedLab() {
  const opened = openUpgradeLab('0.3.0', readFileSync(manifestPath('steps'), 'utf8'), { isolateNetwork: true });
  writeStepFiles(opened.lab.folder);
  // 0.3 fails at random when it packs two names of one file. test/compat covers the digest of such a tree.
  rmSync(join(opened.lab.folder, 'hard-links', 'second'));
  return opened;
}

/** One file is on each disk, and a repeated `copy` step would overwrite the others. */
const markers = '/marker /data/marker /opt/private /opt/contents/private /opt/with-secret/settings';

async function mark(run, word: string) {
  await run('exec', 'meta', '--', 'sudo', 'sh', '-ec', `echo ${word} | tee ${markers}; sync`);
  const guest = await readGuest(run);
  expect(guest.files).toBe(ranOnce + `${word}\n`.repeat(5));
  return guest;
}

async function readGuest(run) {
  const read = (files: string) => run('exec', 'meta', '--', 'sudo', 'cat', ...files.split(' '));
  return { bootId: await read('/proc/sys/kernel/random/boot_id'), files: await read(`ran ${markers}`) };
}

/** Requires a plan without drift or due steps and an `up` without warnings. Returns the guest's contents after that. */
async function takeOver(run) {
  const plan = JSON.parse(await run('plan', '-f', 'paddock.yml', '--json'));
  expect(plan).toMatchObject({ envelope: { drift: [] }, blocked: [], nodes: [{ outcome: 'unchanged', changes: [] }] });
  expect(new Set(plan.steps.map(({ nodes }) => nodes[0].status))).toEqual(new Set(['done']));
  expect(JSON.parse(await run('up', '-f', 'paddock.yml', '--json')).nodes).toMatchObject([{ warnings: [] }]);
  expect(JSON.parse(await run('status', '--check', '--json')).nodes).toMatchObject([{ warnings: [] }]);
  return readGuest(run);
}
