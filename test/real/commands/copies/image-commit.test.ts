import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, onTestFinished, test } from 'vitest';
import { authorizedKeys } from '../../../lab/lifecycle/clones.ts';
import { rootShell } from '../../../lab/commands.ts';
import { openImageLab, privateCache } from '../../../lab/images/committed-image.ts';
import { mountSmallDisk } from '../../../lab/disks/small-disk.ts';
import { copyMiniImages, prepareMiniImage } from '../../../lab/images/mini-image.ts';
import { withRealQemu } from '../../../lab/with-real-qemu.ts';

const sizes = 'vm_cpu: 1, vm_mem: 256MiB, vm_disk: 1GiB';
const steps = 'vm_provision: [{ name: count, run: "echo run | sudo tee -a /runs" }]';
const sourceManifest = `all:
  vars: { vm_image: local-mini, ${sizes}, vm_disks: [], vm_mtu: 9000, node_admin_username: bob, ${steps} }
  hosts:
    10.10.10.10:
      nodename: meta
      vm_disks: [{ path: /data, size: 128MiB, fs: ext4 }]
      vm_shares: [{ host: old, guest: /old }]
    10.10.10.11: { nodename: peer }
`;
/** The mini image gives both login users the same uid. */
const copyManifest = `all:
  vars: { vm_image: local-golden, ${sizes}, vm_disks: [], node_admin_username: alice, ${steps} }
  hosts:
    10.20.30.40: { nodename: web, vm_shares: [{ host: new, guest: /new }] }
    10.20.30.41: { nodename: db }
`;
const oneNode = (image) => `all:
  vars: { vm_image: ${image}, ${sizes}, vm_disks: [] }
  hosts:
    10.10.10.10: { nodename: meta }
`;
const machineId = '0123456789abcdef0123456789abcdef';
const ownKey = 'ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIOMqqnkVzrm0SdG6UOoqKLsabgH5C9okWi0dh2l9GKJl me@laptop';
const reasonOf = async (lab, line) => (await lab.runJson(line)).json.reason;
const aliases = async (lab) => (await lab.json('image list')).images.map(({ alias }) => alias);

withRealQemu(() => {
  test('a node made from a committed image keeps its files and nothing of its identity', async () => {
    const cache = privateCache(prepareMiniImage(), 'local-mini');
    const source = openImageLab(cache, sourceManifest);
    await source.check('up');
    await source.guest('meta', `echo ${machineId} | sudo tee /etc/machine-id; echo '${ownKey}' >>.ssh/authorized_keys`);
    const identity = 'cat /proc/sys/kernel/random/boot_id /etc/machine-id /etc/fstab /etc/hosts .ssh/*';
    const before = await source.guest('meta', identity);
    const { image } = await source.json('image commit meta golden');
    expect(image).toMatchObject({ alias: 'local-golden', arch: 'amd64', boot: 'bios' });
    expect(await reasonOf(source, 'image commit peer local-golden')).toBe('image_exists');
    expect(await source.guest('meta', identity)).toBe(before);
    expect((await source.json('snapshot list')).snapshots).toEqual([]);
    await source.check('plan --exit-code');
    await source.check('stop');

    const copy = openImageLab(cache, copyManifest);
    expect((await copy.json('up')).nodes).toMatchObject(Array(2).fill({ warnings: [] }));
    const ids = [await copy.guest('web', 'cat /etc/machine-id'), await copy.guest('db', 'cat /etc/machine-id')];
    expect(new Set([machineId, ...ids]).size).toBe(3);
    expect(copy.accepts('db', 'alice', copy.loginKey)).toBe(true);
    for (const user of ['bob', 'alice'])
      for (const key of [source.loginKey, source.controlKey()]) expect(copy.accepts('db', user, key)).toBe(false);
    expect(await copy.guest('db', 'sudo sh -c "cat /home/bob/.ssh/*"')).toBe(ownKey);
    expect(await copy.guest('web', 'id -un; id -gn; ssh db hostname; cat /new/file /runs')).toBe(
      'alice\nalice\ndb\nnew\nrun\nrun',
    );
    expect(await copy.guest('web', 'cat /etc/hosts /etc/fstab /proc/mounts')).not.toMatch(/10\.10\.10|\/old|\/data/u);
    await copy.check('restart db');
    expect(await copy.guest('db', 'cat /etc/machine-id /sys/class/net/private0/mtu')).toBe(`${ids[1]}\n1500`);
    await copy.check('plan --exit-code');
  });

  test('a stopped node and a snapshot can be committed, and a node must have been set up', async () => {
    const cache = privateCache(prepareMiniImage(), 'local-mini');
    const source = openImageLab(cache, oneNode('local-mini'));
    await source.check('up --no-wait');
    expect(await reasonOf(source, 'image commit meta early')).toBe('guest_never_set_up');
    await source.check('up');
    await source.guest('meta', 'echo saved >mark');
    await source.check('snapshot save installed');
    await source.guest('meta', 'echo stopped >mark');
    await source.check('stop');
    expect(await reasonOf(source, 'image commit meta Bad/Name')).toBe('image_name_wrong');
    expect(await reasonOf(source, 'image commit meta x --snapshot no')).toBe('snapshot_not_found');
    await source.check('image commit meta saved --snapshot installed');
    await source.check('image commit meta local-stopped');
    await source.check('purge --yes');
    await source.check('image rm local-mini');
    for (const name of ['saved', 'stopped']) {
      const copy = openImageLab(cache, oneNode(`local-${name}`));
      await copy.check('up');
      expect(await copy.guest('meta', 'cat mark')).toBe(name);
      await copy.check('purge --yes');
    }
  });

  test('the disks of a clone can be committed, exported and replaced', async () => {
    const cache = privateCache(prepareMiniImage(), 'local-mini');
    const manifest = oneNode('local-mini').replace('[]', '[{ path: /data, size: 128MiB, fs: ext4 }]');
    const lab = openImageLab(cache, manifest);
    const source = lab.with(rootShell);
    const clone = source.named('copy');
    const mark = (client, text) => client.guest('meta', `echo ${text} | tee /mark >/data/mark; sync`);
    const marks = (client) => client.guest('meta', 'cat /mark /data/mark');
    await source.check('up');
    await mark(source, 'cloned');
    await source.check('clone copy');
    await mark(source, 'source');
    for (const client of [source, clone]) await client.check('stop');
    await clone.check('image commit meta golden');
    await clone.check('disk export meta / root.qcow2');
    await source.check('disk export meta /data data.qcow2');
    await source.check('disk import meta / root.qcow2 --yes');
    await clone.check('disk import meta /data data.qcow2 --yes');
    for (const client of [source, clone]) {
      await client.check('start');
      expect(await marks(client)).toBe('cloned\nsource');
      await client.check('purge --yes');
    }
    const copy = openImageLab(cache, oneNode('local-golden'));
    await copy.check('up');
    const files = await copy.guest('meta', 'cat /mark .ssh/authorized_keys');
    expect(files.split('\n')).toEqual(['cloned', ...authorizedKeys(copy)]);
  });

  test('a full cache or a kill leaves a whole image or none', { tags: ['root'] }, async () => {
    const cache = privateCache(prepareMiniImage(), 'local-mini');
    const small = mountSmallDisk(cache, '1G');
    onTestFinished(small.unmount);
    copyMiniImages(prepareMiniImage(), cache);
    const lab = openImageLab(cache, oneNode('local-mini'));
    await lab.check('up');
    const bootId = await lab.guest('meta', 'cat /proc/sys/kernel/random/boot_id');
    const leftovers = () => readdirSync(join(cache, 'images')).filter((name) => name.startsWith('.incoming'));
    small.leave(2 ** 24);
    expect(await reasonOf(lab, 'image commit meta full')).toBe('disk_full');
    expect([await aliases(lab), leftovers()]).toEqual([['local-mini'], []]);
    small.remount('size=1G');

    const startedMs = performance.now();
    await lab.check('image commit meta timed');
    const durationMs = performance.now() - startedMs;
    for (const fraction of [0.3, 0.5, 0.7, 0.9]) {
      const name = `killed-${fraction}`;
      const command = lab.start(['image', 'commit', 'meta', name]);
      await sleep(durationMs * fraction);
      command.child.kill('SIGKILL');
      await command.finished;
      if (!(await aliases(lab)).includes(`local-${name}`)) await lab.check(['image', 'commit', 'meta', name]);
    }
    await lab.check('image commit meta last');
    const { images } = await lab.json('image list');
    expect([images.map(({ problem }) => problem), leftovers()]).toEqual([Array(7).fill(null), []]);
    expect(await lab.guest('meta', 'cat /proc/sys/kernel/random/boot_id')).toBe(bootId);
  });
});
