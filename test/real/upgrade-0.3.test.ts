import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { manifestPath } from '../compat/released.ts';
import { writeStepFiles } from '../compat/step-files.ts';
import { openUpgradeLab, unfilteredNode } from '../lab/releases/upgrade-lab.ts';

const timeout = 20 * 60_000;
const ranOnce = 'run\nscript\nplaybook\n';

test('a provisioned lab, a snapshot, a clone and an archive of 0.3 work and repeat no step', { timeout }, async () => {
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
  const vms = lab.vms();

  expect(await takeOver(current, unfilteredNode)).toEqual(latest);
  expect(lab.vms()).toEqual(vms);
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
  // Saved memory keeps its CPU model, also when this version saves it again. A boot takes the current model.
  const cpuModel = () => /\0-cpu\0(.*?)\0/u.exec(readFileSync(`/proc/${lab.vms()[0].pid}/cmdline`, 'utf8'))[1];
  const cpuModelAfterResume = async () => {
    await old('suspend');
    await old('resume');
    return cpuModel();
  };
  const isEmulated = cpuModel() !== 'host';
  expect(await cpuModelAfterResume()).toBe(isEmulated ? 'max,la57=off' : 'host');
  await old('restart');
  expect(await cpuModelAfterResume()).toBe(isEmulated ? 'max,la57=off,erms=off,fsrm=off' : 'host');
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

test('a template of 0.3 is used or cleanly missed, and a lab that was made from it works', { timeout }, async () => {
  const { lab, released, current } = openProvisionedLab();
  const { saved } = JSON.parse(await released('up', '--cache', '--json')).cache;
  await released('purge', '--yes');
  expect(JSON.parse(await released('up', '--cache', '--json')).cache).toMatchObject({ template: saved });
  const cached = await mark(released, 'cached');
  expect(await takeOver(current, unfilteredNode)).toEqual(cached);
  await current('purge', '--yes');

  const { cache, nodes } = JSON.parse(await current('up', '--cache', '--json'));
  const used = { result: 'hit', template: saved };
  const missed = {
    result: 'miss',
    reason: expect.stringMatching(/_changed$|^no_template$/u),
    saved: expect.any(String),
  };
  expect(cache).toMatchObject(cache.template === null ? missed : used);
  expect(nodes).toMatchObject([{ warnings: [] }]);
  expect(await current('exec', 'meta', '--', 'cat', 'ran', '/opt/contents/closed.txt')).toBe(
    `${ranOnce}contents of tree/closed.txt\n`,
  );
  await current('purge', '--yes');

  // The two versions can share a cache.
  expect(await released('image', 'list', '--json')).toContain(cache.saved ?? saved);
  expect(JSON.parse(await released('up', '--cache', '--json')).cache).toMatchObject({ template: saved });
  await current('purge', '--yes');
  await current('image', 'prune');
  expect(JSON.parse(await current('image', 'list', '--json')).templates).toEqual([]);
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

/** Requires a plan without drift or due steps and an `up` that reports `node`. Returns the guest's contents after that. */
async function takeOver(run, node: object = { warnings: [] }) {
  const plan = JSON.parse(await run('plan', '-f', 'paddock.yml', '--json'));
  expect(plan).toMatchObject({ envelope: { drift: [] }, blocked: [], nodes: [{ outcome: 'unchanged', changes: [] }] });
  expect(new Set(plan.steps.map(({ nodes }) => nodes[0].status))).toEqual(new Set(['done']));
  expect(JSON.parse(await run('up', '-f', 'paddock.yml', '--json')).nodes).toMatchObject([node]);
  expect(JSON.parse(await run('status', '--check', '--json')).nodes).toMatchObject([node]);
  return readGuest(run);
}
