import { readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { cachePaths } from '../../../src/core/image/records.ts';
import { acceptsKeyOf, publicLoginKey } from '../../lab/lifecycle/clones.ts';
import { rootShell } from '../../lab/commands.ts';
import { lacksRoot } from '../../lab/lacks-root.ts';
import { type Lab, openLab } from '../../lab/open-lab.ts';
import { withRealQemu } from '../../lab/with-real-qemu.ts';

const manifest = (size: number) => `all:
  vars: { vm_image: local-bios, vm_cpu: 1, vm_mem: 256MiB, vm_disk: 1GiB, vm_disks: [] }
  hosts:
    10.10.10.10:
      nodename: meta
      vm_cpu: ${size}
      vm_disk: ${size}GiB
      vm_disks: [{ path: /data, size: ${size}GiB, fs: ext4, persistent: true }]
      vm_ports: ["18080:80", 5432]
    10.10.10.11: { nodename: bios }
    10.10.10.12: { nodename: uefi, vm_image: local-uefi }
`;

const clients = { bios: 7001, uefi: 7002 };
/** Counts in a shell variable, and advances only when the server echoes the number. It never reconnects. */
const counter = 'n=0; while n=$((n+1)); echo $n; read r && [ $r = $n ]; do echo $n >>/run/count; sleep 1; done';
const advances =
  'n=$(tail -1 /run/count); for i in $(seq 120); do [ $(tail -1 /run/count) -le $n ] || exit 0; sleep 0.5; done; exit 1';
const inBackground = (command: string) => `setsid ${command} </dev/null >/dev/null 2>&1 &`;

const expectCounting = (lab: Lab) => Promise.all(Object.keys(clients).map((node) => lab.guest(node, advances)));
const layers = ({ home }: Lab) =>
  readdirSync(join(home, 'bases'))
    .filter((name) => name.startsWith('frozen-'))
    .map((name) => statSync(join(home, 'bases', name)).ino)
    .sort();

withRealQemu(() => {
  if (lacksRoot('install QEMU 10')) return;

  test.each([
    ['the QEMU of the host', false],
    ['QEMU 10', true],
  ])('three resized nodes are cloned twice on %s', { timeout: 1_800_000 }, async (_name, qemu10) => {
    const lab = openLab({ manifest: manifest(1), qemu10, isolateNetwork: true });
    onTestFinished(() => lab.close());
    const cache = join(lab.folder, 'cache');
    const source = lab.with({ ...rootShell, env: { PADDOCK_CACHE: cache }, timeoutMs: 600_000 });
    const [one, two, three] = ['one', 'two', 'three'].map(source.named);
    const { digest } = JSON.parse(readFileSync(join(lab.cache, 'images', 'local-mini.amd64.json'), 'utf8'));
    const image = join(lab.cache, cachePaths.image(digest));
    for (const boot of ['bios', 'uefi']) await source.check(['image', 'import', image, '--name', boot, '--boot', boot]);
    await source.check('up');
    writeFileSync(lab.manifest, manifest(2));
    await source.check('resize meta');
    const servers = Object.values(clients).map((port) => inBackground(`nc -l -p ${port} -e cat`));
    await source.guest('meta', `${servers.join(' ')} echo root >/var/kept; echo data >/data/kept; sleep 1`);
    for (const [node, port] of Object.entries(clients)) {
      const client = inBackground(`nc meta ${port} -e sh /run/counter`);
      await source.guest(node, `echo 0 >/run/count; echo '${counter}' >/run/counter; ${client} ${advances}`);
    }

    await source.check('snapshot save ready');
    for (const name of ['one', 'two']) await source.check(['clone', name, '--snapshot', 'ready']);
    const labs = [source, one, two];
    for (const each of labs) await expectCounting(each);
    expect(layers(one)).toHaveLength(4);
    expect(layers(two)).toEqual(layers(one));

    const facts =
      'head -c 16 /dev/urandom | md5sum; sha256sum </etc/dropbear/host_key; cat /home/*/.ssh/paddock_control';
    const seen = await Promise.all(labs.map(async (each) => (await each.guest('meta', facts)).split('\n')));
    for (const line of [0, 1, 5]) expect(new Set(seen.map((lines) => lines[line])).size).toBe(3);
    const ports = await Promise.all(
      labs.flatMap((each) => ['80', '5432'].map((port) => each.output(['port', 'meta', port]))),
    );
    expect(new Set(ports).size).toBe(6);
    expect([await acceptsKeyOf(one, one), await acceptsKeyOf(one, source)]).toEqual([true, false]);
    for (const [index, each] of labs.entries()) {
      await each.check('plan --exit-code');
      await each.guest('meta', `echo ${index} >/var/own; echo ${index} >/data/own`);
      await each.guest('bios', `ip address add 10.10.10.10${index}/24 dev $(ip route get 10.10.10.10 | cut -d' ' -f3)`);
    }
    for (const [index, each] of labs.entries()) {
      const ping = 'for i in 0 1 2; do if ping -c 1 -W 3 10.10.10.10$i >/dev/null; then echo $i; fi; done';
      expect(await each.guest('meta', ping)).toBe(String(index));
    }

    await source.check('snapshot delete ready --yes');
    await source.check('purge --yes');
    rmSync(cache, { recursive: true });
    const data = 'cat /var/kept /data/kept /var/own /data/own; nproc';
    for (const [index, each] of [one, two].entries()) {
      await each.check('restart');
      expect((await each.guest('meta', data)).split('\n')).toEqual(['root', 'data', ...`${index + 1}${index + 1}2`]);
      expect(await each.output('exec meta -- ssh uefi hostname')).toBe('uefi');
    }

    // A clone of a clone, with a stopped node, outlives both of them.
    await two.check('purge --yes');
    await one.check('stop uefi');
    const { nodes } = await one.json('clone three');
    expect(nodes.map(({ state }) => state)).toEqual(['running', 'running', 'stopped']);
    await one.check('purge --yes');
    await three.check('restart');
    expect((await three.guest('meta', data)).split('\n')).toEqual(['root', 'data', ...'112']);
    expect(await three.guest('uefi', 'grep -v paddock-control /home/*/.ssh/authorized_keys')).toBe(
      publicLoginKey(three),
    );

    // A retained disk keeps its layer until it is deleted.
    await three.check('destroy --yes');
    expect(layers(three)).toHaveLength(1);
    await three.check(['disk', 'export', 'meta', '/data', join(lab.folder, 'data.qcow2')]);
    await three.check('disk delete meta /data --yes');
    expect(readdirSync(three.home)).not.toContain('bases');
  });
});
