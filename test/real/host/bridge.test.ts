import { execFileSync } from 'node:child_process';
import { readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { withRealQemu } from '../../lab/with-real-qemu.ts';
import { lacksRoot } from '../../lab/lacks-root.ts';
import { openLab } from '../../lab/open-lab.ts';
import { oneNode, twoNodes } from '../../lab/two-nodes.ts';

const bridged = (manifest) => manifest.replace('vars: {', 'vars: { vm_network: bridge,');

function openBridgeLab(manifest) {
  const lab = openLab({ manifest, ordinaryUser: true, isolateNetwork: true, isolateHostFiles: true });
  onTestFinished(() => lab.close());
  const run = async (line, options) => {
    const { exit, json } = await lab.runJson(line, { timeoutMs: 120_000, ...options });
    return { exit, ...json };
  };
  const inside = (...argv) =>
    execFileSync('env', [...lab.enterNetwork, ...argv], { encoding: 'utf8', timeout: 60_000 });
  const ip = (line) => inside('ip', ...line.split(' '));
  const sudoEnv = { PADDOCK_HOME: undefined, HOME: join(lab.folder, 'root'), SUDO_UID: String(lab.uid) };
  return {
    lab,
    user: (line) => run(line, { env: { PADDOCK_HOME: undefined } }),
    sudo: (line) => run(line, { asRoot: true, env: sudoEnv }),
    snapshot: () => ip('-details address') + ip('route show table all'),
    banner: (host) => inside(...lab.enterHost, 'bash', '-c', 'head -c 7 <"/dev/tcp/$0/22"', host),
  };
}

withRealQemu(() => {
  if (lacksRoot('create a bridge and switch users')) return;

  test("the host reaches an ordinary user's nodes, and uninstall restores it", { timeout: 900_000 }, async () => {
    const { lab, user, sudo, snapshot, banner } = openBridgeLab(oneNode);
    const before = snapshot();
    expect(await user('up')).toMatchObject({ exit: 0 });
    expect(await user('network status')).toMatchObject({ transport: 'switch', nodes: [{ link: 'connected' }] });
    expect(await user('network install')).toMatchObject({ reason: 'bridge_not_requested' });

    writeFileSync(lab.manifest, bridged(oneNode));
    expect(await user('recreate --yes')).toMatchObject({ reason: 'bridge_not_installed' });
    expect(await sudo('network install')).toMatchObject({ reason: 'confirmation_required' });
    expect(await sudo('network install --yes')).toMatchObject({ status: 'changed' });
    expect(await user('recreate --yes')).toMatchObject({ exit: 0 });

    writeFileSync(lab.manifest, bridged(twoNodes));
    expect(await user('up')).toMatchObject({ reason: 'bridge_not_installed' });
    expect((await user('plan')).blocked).toMatchObject([{ reason: 'bridge_not_installed' }]);
    expect(await user('network status')).toMatchObject({
      transport: 'bridge',
      switch: null,
      bridges: [{ addresses: ['10.10.10.1/24'] }],
      nodes: [{ link: 'connected' }, { link: 'missing' }],
    });
    expect((await sudo('network install --yes')).plan).toHaveLength(2);
    expect(await user('up')).toMatchObject({ exit: 0 });
    expect(lab.vms().map(({ pid }) => statSync(`/proc/${pid}`).uid)).toEqual([lab.uid, lab.uid]);
    expect(['10.10.10.10', '10.10.10.11'].map(banner)).toEqual(['SSH-2.0', 'SSH-2.0']);
    for (const peer of ['10.10.10.1', 'node-1'])
      expect(await user(`exec meta -- sudo ping -c 1 ${peer}`)).toMatchObject({ exit: 0 });
    expect(await user('network partition meta')).toMatchObject({ reason: 'faults_need_switch' });
    expect(await sudo('network uninstall --yes')).toMatchObject({ reason: 'bridge_in_use' });

    const hostsFile = join(lab.folder, 'etc-hosts');
    const hosts = Buffer.from('127.0.0.1 localhost # caf\xe9 \x81\x88', 'latin1');
    writeFileSync(hostsFile, hosts);
    expect(await sudo('hosts install -f absent.yml --yes')).toMatchObject({ reason: 'manifest_not_found' });
    expect(await sudo('hosts install --yes')).toMatchObject({ status: 'changed' });
    expect(banner('node-1')).toBe('SSH-2.0');

    expect(await user('stop')).toMatchObject({ exit: 0 });
    expect(await sudo('network uninstall --yes')).toMatchObject({ status: 'changed' });
    expect(snapshot()).toBe(before);
    // A host reboot leaves the lab in the same condition.
    expect(await user('start')).toMatchObject({ reason: 'bridge_not_installed' });
    await sudo('network install --yes');
    expect(await user('start meta')).toMatchObject({ exit: 0 });
    expect(banner('10.10.10.10')).toBe('SSH-2.0');

    expect(await user('purge --yes')).toMatchObject({ exit: 0 });
    await sudo('network uninstall --yes');
    await sudo('hosts uninstall --yes');
    expect(snapshot()).toBe(before);
    expect(readFileSync(hostsFile)).toEqual(hosts);
  });
});
