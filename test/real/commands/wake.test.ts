import { execFileSync, spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { withRealQemu } from '../../lab/with-real-qemu.ts';
import { paddock as library } from '../../contract/library/built-library.ts';
import { type Lab, openLab } from '../../lab/open-lab.ts';
import { oneNode } from '../../lab/two-nodes.ts';
import { until } from '../../lab/until.ts';

const timeout = 600_000;
const restore = ['snapshot', 'restore', 's', '--yes'];
const dayS = 86_400;

withRealQemu(() => {
  let lab: Lab;
  let client;
  const paddock = async (...words: string[]) => {
    const { exit, stdout, stderr } = await lab.run(['--json', ...words], { timeoutMs: timeout });
    expect(exit, `${words.join(' ')}: ${stderr}`).toBe(0);
    return JSON.parse(stdout);
  };
  const guest = async (script: string) => (await paddock('exec', 'meta', '--', 'sudo', 'sh', '-ec', script)).stdout;
  const daysBehind = async () => Math.abs(Math.round((Date.now() / 1000 - Number(await guest('date +%s'))) / dayS));
  const setClockBack = () => guest(`date -s @$(($(date +%s) - ${dayS}))`);

  beforeAll(async () => {
    lab = openLab({ manifest: oneNode });
    client = await library.openLab({ cwd: lab.folder, env: lab.env });
    await paddock('up');
    await guest('mkdir /tmp/www; echo hello >/tmp/www/index.html; busybox httpd -p 80 -h /tmp/www');
    await setClockBack();
    await paddock('snapshot', 'save', 's');
  }, timeout);
  afterAll(() => lab.close());

  test('a guest without an interpreter is reseeded, or else gets a warning', { timeout }, async () => {
    // Plain ssh, because exec would finish a pending reseed itself.
    const config = join(lab.folder, 'ssh-config');
    writeFileSync(config, (await lab.run(['ssh-config'])).stdout);
    const count = 'sudo dmesg | grep "crng reseeded" | wc -l';
    const reseeds = () => Number(execFileSync('ssh', ['-F', config, 'meta', count], { encoding: 'utf8' }));
    expect((await paddock(...restore)).nodes).toMatchObject([{ warnings: [] }]);
    expect(reseeds()).toBe(1);
    await paddock('suspend');
    await paddock('up', '--no-wait');
    await paddock('status', '--check');
    expect(reseeds()).toBe(2);
    expect((await paddock('start')).nodes).toMatchObject([{ warnings: [] }]);
    expect(reseeds()).toBe(3);
    await guest('rm /dev/snapshot');
    await paddock('suspend');
    expect((await paddock('resume')).nodes[0].warnings).toHaveLength(1);
  });

  test('the first login after --no-wait reseeds the guest and sets its clock, once', { timeout }, async () => {
    const reseeds = async () => Number(await guest('dmesg | grep "crng reseeded" | wc -l'));
    const pending = [{ ready: false, warningDetails: [{ reason: 'reseed_pending' }] }];
    expect((await paddock(...restore, '--no-wait')).nodes).toMatchObject(pending);
    expect(await Promise.all([daysBehind(), daysBehind()])).toEqual([0, 0]);
    expect(await reseeds()).toBe(1);
    await paddock('suspend');
    expect((await client.resume({ wait: false })).nodes).toMatchObject(pending);
    expect([await reseeds(), await reseeds()]).toEqual([2, 2]);
    await paddock('snapshot', 'save', 'disks', '--disk-only');
    await paddock('snapshot', 'restore', 'disks', '--yes', '--no-wait');
    expect(await guest('hostname')).toBe('meta\n');
  });

  test('a kept clock stays until it is set, restored over or rebooted', { timeout }, async () => {
    await client.snapshots.restore('s', { yes: true, keepClock: true });
    for (const command of ['up', 'start']) expect(await paddock(command)).toMatchObject({ operationId: null });
    expect((await paddock('status', '--check')).nodes).toMatchObject([{ guest: { clockKept: true }, warnings: [] }]);
    expect(await daysBehind()).toBe(1);
    await client.resume({ setClock: true });
    expect(await daysBehind()).toBe(0);

    await setClockBack();
    await paddock('suspend');
    await paddock('resume', '--keep-clock');
    expect(await daysBehind()).toBe(1);
    await paddock(...restore);
    expect(await daysBehind()).toBe(0);

    await paddock(...restore, '--keep-clock');
    const cutOff = client.node('meta').exec(['sudo', 'sh', '-c', 'sync; reboot -f']);
    await expect(cutOff).rejects.toMatchObject({ reason: 'guest_not_ready', failures: [{ left: 'unknown' }] });
    await paddock('start');
    await setClockBack();
    await paddock('up');
    expect(await daysBehind()).toBe(0);
  });

  test('a library exec that a restore cuts off may have run', { timeout }, async () => {
    const meta = client.node('meta');
    const cutOff = meta.exec(['sh', '-c', 'touch /tmp/started; sleep 600']).catch((error: unknown) => error);
    await guest('until [ -e /tmp/started ]; do sleep 1; done');
    await paddock(...restore);
    expect(await cutOff).toMatchObject({ reason: 'guest_not_ready', failures: [{ left: 'unknown' }] });
    expect(await meta.exec(['sh', '-c', 'exit 255'])).toMatchObject({ exitCode: 255 });
  });

  test('the proxy outlives a restore, a suspension and a restart, but not a stop', { timeout }, async () => {
    const proxy = lab.start(['proxy', '--port', '0', '--json'], { timeoutMs: timeout });
    const lines = () => proxy.stdout().split('\n').slice(0, -1);
    let connections = 0;
    const fetchOnceListening = async () => {
      await until('the proxy to listen', () => lines().length > connections);
      connections = lines().length;
      const { url } = JSON.parse(lines()[0]);
      return spawnSync('curl', ['-sm', '30', '-x', url, 'http://meta/'], { encoding: 'utf8', env: lab.env }).stdout;
    };
    expect(await fetchOnceListening()).toBe('hello\n');
    await paddock(...restore);
    expect(await fetchOnceListening()).toBe('hello\n');
    await paddock('suspend');
    await paddock('resume');
    expect(await fetchOnceListening()).toBe('hello\n');
    await paddock('restart');
    await guest('mkdir -p /tmp/www; echo again >/tmp/www/index.html; busybox httpd -p 80 -h /tmp/www');
    expect(await fetchOnceListening()).toBe('again\n');
    await paddock('stop');
    expect((await proxy.finished).exit).toBe(4);
  });
});
