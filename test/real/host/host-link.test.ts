/** @module-tag root */
// `network connect`, for an ordinary user's lab in a network namespace.
import { execFileSync, spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { createProcesses } from '../../../src/host/system/linux.ts';
import { rootShell } from '../../lab/commands.ts';
import { type Lab, openLab } from '../../lab/open-lab.ts';
import { twoNodes } from '../../lab/two-nodes.ts';
import { until } from '../../lab/until.ts';
import { withRealQemu } from '../../lab/with-real-qemu.ts';

const [meta, peer, floating] = ['10.10.10.10', '10.10.10.11', '10.10.10.100'];
const device = 'pdh0a0a0a';

withRealQemu(() => {
  let lab: Lab;
  let untouched: string;
  const ip = (line: string) =>
    execFileSync('env', [...lab.enterNetwork, 'ip', ...line.split(' ')], { encoding: 'utf8' });
  const hostNetwork = () => ip('-details address') + ip('route show table all');
  const sudo = async (line: string, on = lab) => (await on.runJson(`${line} --user ${lab.uid}`, { asRoot: true })).json;
  const fetchPage = (address: string, seconds = 60) => {
    const curl = ['curl', '-sS', '--noproxy', '*', '--max-time', String(seconds), `http://${address}:8080/page`];
    return spawnSync('env', [...lab.enterNetwork, ...lab.enterHost, ...curl], { encoding: 'utf8' }).stdout.trim();
  };
  const network = async (on = lab) => (await on.json('status')).network;
  const links = () =>
    createProcesses()
      .findByArguments(['-machine', 'none'])
      .filter(({ argv }) => argv.some((arg) => arg.includes(`${lab.folder}/`) && arg.includes('host.mon')))
      .map(({ identity }) => identity.pid);
  const expectPages = () => expect([meta, floating].map((each) => fetchPage(each))).toEqual(['meta', 'node-1']);

  beforeAll(async () => {
    const manifest = twoNodes.replace('vars: {', 'vars: { vm_mtu: 9000,');
    const opened = openLab({ manifest, ordinaryUser: true, isolateNetwork: true, isolateHostFiles: true });
    lab = opened.with({ ...rootShell, timeoutMs: 600_000 });
    untouched = hostNetwork();
    await lab.check('up');
    for (const node of ['meta', 'node-1'])
      await lab.guest(node, `mkdir /www; printf '%20000s' ${node} >/www/page; httpd -p 8080 -h /www`);
  }, 900_000);
  afterAll(() => lab.close());

  test('the host reaches running nodes, and a floating address after it has moved', async () => {
    const vms = lab.vms();
    expect(await sudo('network connect --yes')).toMatchObject({ status: 'changed' });
    expect(await lab.json('network connect')).toMatchObject({ status: 'unchanged' });
    expect(lab.vms()).toEqual(vms);
    expect((await network()).host).toEqual({ device, address: '10.10.10.1/24', link: 'connected' });
    expect([meta, peer].map((each) => fetchPage(each))).toEqual(['meta', 'node-1']);
    await lab.guest('meta', 'ping -c 1 10.10.10.1');

    const claim = `ip address add ${floating}/24 dev private0; arping -U -c 1 -I private0 ${floating} || true`;
    await lab.guest('meta', claim);
    expect(fetchPage(floating)).toBe('meta');
    await lab.guest('meta', `ip address del ${floating}/24 dev private0`);
    await lab.guest('node-1', claim);
    expectPages();
  });

  test('a partition cuts its nodes off from the host', async () => {
    await lab.check('network partition node-1');
    expect([fetchPage(meta), fetchPage(peer, 3)]).toEqual(['meta', '']);
    await lab.check('network partition meta node-1');
    expect(fetchPage(meta, 3)).toBe('');
    await lab.guest('meta', `ping -c 1 ${peer}`);
    await lab.check('network heal');
  });

  test('the link returns after a restore, a killed switch and a killed link', async () => {
    await lab.check('snapshot save warm');
    await lab.check('snapshot restore warm --yes');
    expectPages();
    const vms = lab.vms();
    for (const findPid of [async () => (await network()).switch.pid, () => links()[0]]) {
      process.kill(await findPid(), 'SIGKILL');
      expect((await network()).host.link).toBe('disconnected');
      await lab.check('start');
      expectPages();
    }
    expect([lab.vms(), links().length]).toEqual([vms, 1]);
  });

  test('a lab that is rebuilt in the same directory is connected again', { timeout: 900_000 }, async () => {
    const env = { PADDOCK_CHECKPOINT_BUDGET: '0' };
    for (const [command, result] of [
      ['purge', 'miss'],
      ['destroy', 'hit'],
    ]) {
      await lab.check(`${command} --yes`);
      expect((await lab.json('up --cache', { env })).cache).toMatchObject({ result });
      for (const node of ['meta', 'node-1'])
        await lab.guest(node, `mkdir /www; echo ${node} >/www/page; httpd -p 8080 -h /www`);
      await lab.guest('node-1', `ip address add ${floating}/24 dev private0`);
      expectPages();
    }
  });

  test('disconnect restores the host, and the link ends with the last VM', async () => {
    expect(await sudo('network disconnect --yes')).toMatchObject({ status: 'changed' });
    expect([hostNetwork(), links()]).toEqual([untouched, []]);
    expect(await network()).toEqual({
      transport: 'switch',
      switch: expect.objectContaining({ pending: [] }),
      faults: [],
    });

    await lab.check('suspend');
    expect(await sudo('network connect --yes')).toMatchObject({ status: 'changed' });
    expect([(await network()).host.link, links()]).toEqual(['ready', []]);
    await lab.check('resume');
    expectPages();
    for (const { pid } of lab.vms()) process.kill(pid, 'SIGKILL');
    await until('the link to exit', () => links().length === 0);

    expect((await lab.check('purge --yes')).stderr).toContain(device);
    expect(execFileSync('ls', [join(lab.folder, 'run', 'paddock')], { encoding: 'utf8' })).toBe('');
    expect(await lab.json('network status')).toMatchObject({ unusedDevices: [device] });
    expect(await sudo('network disconnect --yes')).toMatchObject({ status: 'changed' });
    expect(hostNetwork()).toBe(untouched);
  });
});
