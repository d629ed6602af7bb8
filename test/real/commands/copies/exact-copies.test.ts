import { execFileSync } from 'node:child_process';
import { chmodSync, mkdtempSync, readdirSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { rootShell } from '../../../lab/commands.ts';
import { copyMiniImages, prepareMiniImage } from '../../../lab/images/mini-image.ts';
import { openLab } from '../../../lab/open-lab.ts';
import { withRealQemu } from '../../../lab/with-real-qemu.ts';

const init = 'echo empty >/data/db';
const manifest = ({ root = 1, data = 64, step = 'init', run = init, more = '', image = 'mini' } = {}) => `all:
  vars:
    { vm_image: local-${image}, vm_cpu: 1, vm_mem: 256, vm_disk: ${root}${more},
      vm_provision: [{ name: ${step}, sudo: true, run: "${run}" }] }
  hosts:
    10.10.10.10: { nodename: db, vm_disks: [{ path: /data, size: ${data}M, fs: ext4, persistent: true }] }
`;
const timeout = 1_800_000;
const copiedKeyWarning = 'may contain the control key of the lab that built them';
const checksum = 'sync; echo 3 >/proc/sys/vm/drop_caches; md5sum /data/big';
const sizeOf = (file) => JSON.parse(execFileSync('qemu-img', ['info', '--output=json', file]))['virtual-size'];

function open(settings = {}) {
  const cache = mkdtempSync('/tmp/paddock-cache-');
  copyMiniImages(prepareMiniImage(), cache);
  const lab = openLab({ manifest: manifest(settings), cache });
  onTestFinished(() => lab.close(() => rmSync(cache, { recursive: true })));
  const source = lab.with(rootShell);
  const [copy, other] = ['copy', 'other'].map(source.named);
  return { lab, source, copy, other, edit: (changes) => writeFileSync(lab.manifest, manifest(changes)) };
}

withRealQemu(() => {
  test('every copy of a snapshot that is larger than its disks is whole', { timeout }, async () => {
    const { lab, source, copy, other, edit } = open();
    await source.check('up');
    await source.check('snapshot save small');
    edit({ root: 2, data: 256 });
    await source.check('resize db');
    const sum = await source.guest('db', `head -c 100000000 /dev/urandom >/data/big; ${checksum}`);
    await source.check('snapshot save big');
    await source.check('disk export db /data small.img --snapshot small --format raw');
    expect(statSync(join(lab.folder, 'small.img')).size).toBe(64 * 2 ** 20);
    await source.check('disk export db /data before.qcow2 --snapshot big');
    await source.check('snapshot restore small --yes');

    await source.check('disk export db /data after.qcow2 --snapshot big');
    expect(sizeOf(join(lab.folder, 'after.qcow2'))).toBe(256 * 2 ** 20);
    execFileSync('qemu-img', ['compare', 'before.qcow2', 'after.qcow2'], { cwd: lab.folder });
    await source.check('clone copy --snapshot big');
    expect(await copy.guest('db', checksum)).toBe(sum);
    expect((await copy.json('status')).nodes[0].warnings).toEqual([]);
    await copy.check('stop --force');

    // The snapshot shares this file with the clone. Paddock 0.3 wrote it at the smaller size.
    const bases = join(copy.home, 'bases');
    const layers = readdirSync(bases).filter((name) => /^frozen-.*qcow2$/u.test(name));
    const layer = layers.map((name) => join(bases, name)).find((file) => sizeOf(file) === 256 * 2 ** 20);
    chmodSync(layer, 0o600);
    execFileSync('qemu-img', ['resize', '--shrink', layer, '64M']);
    expect((await copy.json('status')).nodes[0].warnings).toEqual([expect.stringMatching(/\/data .*64.*256/u)]);
    await source.check('export lab.tar.gz --snapshot big');
    await other.check('import lab.tar.gz');
    expect(await other.guest('db', checksum)).toBe(sum);
    await other.check('purge --yes');

    await source.check('image commit db big --snapshot big');
    const images = readdirSync(join(lab.cache, 'images')).filter((name) => name.endsWith('.qcow2'));
    expect(images.map((name) => sizeOf(join(lab.cache, 'images', name)))).toContain(2 * 2 ** 30);
    edit({ root: 2, image: 'big' });
    await other.check('up');
    expect((await other.check('export other.tar.gz')).stderr).toContain(copiedKeyWarning);
  });

  test('an adopted clone keeps its protection and repeats no step', { timeout }, async () => {
    const more = ', vm_protect: true';
    const { source, copy, edit } = open({ more });
    await source.check('up');
    await source.guest('db', 'echo precious >/data/db');
    await source.check('clone copy');
    expect((await copy.check('export copy.tar.gz')).stderr).toContain(copiedKeyWarning);
    expect((await source.check('export source.tar.gz')).stderr).not.toContain(copiedKeyWarning);
    const adopt = () => {
      rmSync(join(copy.home, 'state'), { recursive: true });
      return copy.output('recover --adopt --yes');
    };
    await adopt();
    expect((await copy.runJson('destroy --dry-run')).json).toMatchObject({ reason: 'node_protected' });
    await copy.check('up');
    expect(await copy.guest('db', 'cat /data/db')).toBe('precious');

    edit({ more, step: 'renamed' });
    await copy.check('up');
    await adopt();
    expect((await copy.runJson('up')).json).toMatchObject({ reason: 'step_outcome_unknown' });
    await copy.check('provision --step renamed --mark-done');
    await copy.check('up');
    expect(await copy.guest('db', 'cat /data/db')).toBe('precious');
    edit({ more, step: 'added', run: 'echo added >>/data/db' });
    await copy.check('up');
    expect(await copy.guest('db', 'cat /data/db')).toBe('precious\nadded');

    const expectUnknown = async () => {
      await adopt();
      expect((await copy.runJson('up')).json).toMatchObject({ reason: 'step_outcome_unknown' });
      expect(await copy.guest('db', 'cat /data/db')).toBe('precious\nadded');
    };
    edit({ more, step: 'added', run: 'echo edited >>/data/db' });
    await expectUnknown();
    // This is how the import of another node's root disk leaves the guest.
    await copy.guest('db', 'cd /var/lib/paddock; rm -r steps; touch disowned');
    await expectUnknown();
  });

  test('a snapshot survives a renamed step and a moved lab directory', { timeout }, async () => {
    const { lab, source, copy, edit } = open();
    await source.check('up');
    await source.guest('db', 'echo precious >/data/db');
    await source.check('snapshot save s');
    for (const run of [init, `${init}; true`]) {
      edit({ step: 'renamed', run });
      await source.check('up');
    }
    await source.check('stop --force');
    renameSync(lab.home, `${lab.home}-moved`);
    const moved = source.with({ env: { PADDOCK_HOME: `${lab.home}-moved` } });
    await moved.check('snapshot save stopped');
    await moved.check('clone copy --snapshot s');
    await moved.check('snapshot restore s --yes');
    for (const each of [moved, copy]) {
      await each.check('up');
      expect(await each.guest('db', 'cat /data/db')).toBe('precious');
    }
  });

  test('warnings name pending steps and omitted disks, and no hint discards data', { timeout }, async () => {
    const { lab, source } = open();
    writeFileSync(lab.manifest, `${manifest()}    10.10.10.11: { nodename: web, vm_disks: [] }\n`);
    await source.check('up --no-provision');
    await source.check('stop --force');
    await source.check('snapshot save s');
    await source.check('disk export db /data data.qcow2');
    const importData = async () => (await source.check('disk import db /data data.qcow2 --yes')).stderr;
    expect(await importData()).toContain('provision --step init --mark-done db');
    await source.check('provision --step init --mark-done db');
    expect(await importData()).not.toContain('--mark-done');
    await source.check('destroy db --yes');
    const refused = (await source.runJson('clone copy --snapshot s')).json;
    expect(refused.reason).toBe('snapshot_unusable');
    expect(JSON.stringify(refused)).not.toContain('restore');
    expect((await source.check('export lab.tar.gz', { exit: 4 })).stderr).toContain('disk export db /data');
  });
});
