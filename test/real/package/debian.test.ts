/** @module-tag root */
// The .deb in new Debian roots that have neither Node.js nor QEMU.
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { execa } from 'execa';
import { expect, test } from 'vitest';
import { temporaryDirectory } from '../../fakes/temporary-directory.ts';
import { builtPackage } from '../../lab/releases/built-package.ts';
import { expectFetchFromNode } from '../../lab/releases/fetch-from-node.ts';
import { openDebianRoot } from '../../lab/hosts/debian-root.ts';
import { prepareMiniImage } from '../../lab/images/mini-image.ts';
import { commitWorkingTree } from '../../lab/releases/source-repository.ts';
import { oneNode, twoNodes } from '../../lab/two-nodes.ts';

const options = { timeout: 60 * 60_000 };

test('apt install and paddock up boot a node on trixie, and Git fetches from it', options, async () => {
  const host = await openDebianRoot('trixie');
  const deb = await host.add(builtPackage('deb'));
  await expectRecommended(host, deb, ['virtiofsd', 'uidmap']);
  await install(host, deb);
  await prepareProject(host, oneNode);
  expect((await host.paddock.json('up')).nodes).toMatchObject([{ name: 'meta' }]);
  expect(await host.paddock.guest('meta', 'hostname')).toBe('meta\n');
  expect(JSON.parse(await host.user.output('paddock-inventory --list')).all.hosts).toEqual(['10.10.10.10']);
  expect(await host.user.output('git-remote-paddock --help')).toContain('paddock::');
  expect(await host.root.run(['sh', '-c', 'command -v node || command -v nodejs'])).toMatchObject({ stdout: '' });
  expect(await host.root.output('dpkg --verify paddock')).toBe('');
  await host.paddock.check('purge --yes');

  await install(host, 'git');
  await expectFetchFromNode(host.home, 'local-guest', (script) => host.user.output(['sh', '-ec', script]));
});

test('a lab keeps running while the package is upgraded, removed and installed again', options, async () => {
  const newer = await buildVersion('99.0.0-rc.1');
  const host = await openDebianRoot('bookworm');
  const { paddock, root, user } = host;
  const deb = await host.add(builtPackage('deb'));
  await expectRecommended(host, deb, ['qemu-system-common', 'uidmap']);
  await install(host, deb);
  await prepareProject(host, twoNodes.replace('nodename: meta', 'nodename: meta, vm_ports: ["2200:22"]'));
  await paddock.check('up');

  // During a slow boot, a relay also tries the inventory address, with a QEMU that ends seconds later.
  const processes = async () => {
    const script = `for p in /proc/[0-9]*; do
      ! grep -aqs '"id":"login"' $p/cmdline || continue
      grep -aoE 'qemu-system|service\\.cjs' $p/cmdline 2>/dev/null | sed -n "1s|\\$| $p|p"
    done`;
    return (await user.output(['sh'], { stdin: script })).split('\n').filter(Boolean).sort();
  };
  const readForward = ['bash', '-c', 'head -c 7 </dev/tcp/127.0.0.1/2200'];
  const started = await processes();
  const names = started.map((line) => line.split(' ')[0]);
  // The third QEMU is the gateway.
  expect(names).toEqual(['qemu-system', 'qemu-system', 'qemu-system', 'service.cjs']);
  const expectControl = async () => {
    expect(await paddock.json('status')).toMatchObject({
      nodes: [{ observed: 'running' }, { observed: 'running' }],
      network: { switch: { state: 'running' } },
    });
    expect((await paddock.json('plan')).nodes).toMatchObject([{ outcome: 'unchanged' }, { outcome: 'unchanged' }]);
    await paddock.check('up');
    await paddock.check('network partition node-1');
    await paddock.guest('meta', 'sudo ping -c 1 -W 2 10.10.10.11', { exit: 1 });
    await paddock.check('network heal');
    // The ARP lookup that the partition defeated stays open for another second, and would fail this packet too.
    await paddock.guest('meta', 'sudo ip neigh flush to 10.10.10.11 && sudo ping -c 1 -w 30 10.10.10.11');
    expect(await user.output(readForward)).toBe('SSH-2.0');
    expect(await processes()).toEqual(started);
  };

  const upgrade = await host.add(newer);
  await install(host, upgrade);
  expect(await paddock.output('--version')).toBe('99.0.0-rc.1\n');
  await expectControl();

  const sshConfig = await paddock.output('ssh-config');
  await root.check('apt-get purge --yes paddock');
  await root.check(['sh', '-c', '[ ! -e /usr/lib/paddock ] && [ ! -e /usr/bin/paddock ]']);
  expect(await processes()).toEqual(started);
  expect(await user.output(readForward)).toBe('SSH-2.0');
  writeFileSync(join(host.home, 'ssh_config'), sshConfig);
  await user.check('ssh -F ssh_config meta sudo ping -c 1 -w 30 10.10.10.11');

  await install(host, upgrade);
  await expectControl();
  // The new relay needs the port of the old one.
  await paddock.check('reload meta');
  expect(await user.output(readForward)).toBe('SSH-2.0');
  const nodes = join(host.home, '.paddock-labs/tester/nodes');
  expect(readdirSync(nodes)).toHaveLength(2);
  await paddock.check('purge --yes');
  await expect.poll(processes, { timeout: 10_000 }).toEqual([]);
  expect(existsSync(nodes)).toBe(false);
});

type Host = Awaited<ReturnType<typeof openDebianRoot>>;

async function expectRecommended(host: Host, deb: string, shareTools: string[]) {
  await host.root.check('apt-get update');
  const simulated = await host.root.output(['apt', 'install', '--simulate', deb]);
  expect(simulated.match(/(?<=^Inst )\S+/gmu)).toEqual(expect.arrayContaining(shareTools));
}

/** Leaves out the recommended packages, which shows that the dependencies are enough. */
async function install(host: Host, deb: string) {
  await host.root.check(['apt', 'install', '--yes', '--no-install-recommends', deb]);
}

async function prepareProject(host: Host, manifest: string) {
  const images = join(prepareMiniImage(), 'images');
  const { digest } = JSON.parse(readFileSync(join(images, 'local-mini.amd64.json'), 'utf8'));
  const image = await host.add(join(images, `${digest.replace(':', '-')}.qcow2`));
  await host.paddock.check(['image', 'import', image, '--name', 'guest', '--boot', 'uefi']);
  await host.user.check('tee paddock.yml', { stdin: manifest.replace('local-mini', 'local-guest') });
}

/** Packages a fresh copy of the source under another version. */
async function buildVersion(version: string) {
  const source = temporaryDirectory('paddock-source-');
  commitWorkingTree(source);
  const npm = (...args: string[]) => execa('npm', args, { cwd: source, timeout: 20 * 60_000 });
  await npm('version', version, '--no-git-tag-version');
  await npm('ci', '--prefer-offline', '--include=dev');
  await npm('run', 'package', '--', '--format', 'deb');
  return join(source, 'release', `paddock_${version}_amd64.deb`);
}
