import { execFileSync, spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { withRealQemu } from '../../../lab/with-real-qemu.ts';
import { paddock as library } from '../../../contract/library/built-library.ts';
import { type Lab, openLab } from '../../../lab/open-lab.ts';
import { oneNode } from '../../../lab/two-nodes.ts';
import { until } from '../../../lab/until.ts';

const timeout = 600_000;
const restore = ['snapshot', 'restore', 's', '--yes'];
const dayS = 86_400;

withRealQemu(() => {
  let lab: Lab;
  let client;
  const guest = (script: string) => lab.guest('meta', script, { sudo: true, errexit: true });
  const daysBehind = async () => Math.abs(Math.round((Date.now() / 1000 - Number(await guest('date +%s'))) / dayS));
  const setClockBack = () => guest(`date -s @$(($(date +%s) - ${dayS}))`);

  beforeAll(async () => {
    lab = openLab({ manifest: oneNode }).with({ timeoutMs: timeout });
    client = await library.openLab({ cwd: lab.folder, env: lab.env });
    await lab.json('up');
    await guest('mkdir /tmp/www; echo hello >/tmp/www/index.html; busybox httpd -p 80 -h /tmp/www');
    await setClockBack();
    await lab.json('snapshot save s');
  }, timeout);
  afterAll(() => lab.close());

  test('a guest without an interpreter is reseeded, or else gets a warning', { timeout }, async () => {
    // Plain ssh, because exec would finish a pending reseed itself.
    const config = join(lab.folder, 'ssh-config');
    writeFileSync(config, (await lab.run(['ssh-config'])).stdout);
    const count = 'sudo dmesg | grep "crng reseeded" | wc -l';
    const reseeds = () => Number(execFileSync('ssh', ['-F', config, 'meta', count], { encoding: 'utf8' }));
    expect((await lab.json(restore)).nodes).toMatchObject([{ warnings: [] }]);
    expect(reseeds()).toBe(1);
    await lab.json('suspend');
    await lab.json('up --no-wait');
    await lab.json('status --check');
    expect(reseeds()).toBe(2);
    expect((await lab.json('start')).nodes).toMatchObject([{ warnings: [] }]);
    expect(reseeds()).toBe(3);
    await guest('rm /dev/snapshot');
    await lab.json('suspend');
    expect((await lab.json('resume')).nodes[0].warnings).toHaveLength(1);
  });

  test('the first login after --no-wait reseeds the guest and sets its clock, once', { timeout }, async () => {
    const reseeds = async () => Number(await guest('dmesg | grep "crng reseeded" | wc -l'));
    const pending = [{ ready: false, warningDetails: [{ reason: 'reseed_pending' }] }];
    expect((await lab.json([...restore, '--no-wait'])).nodes).toMatchObject(pending);
    expect(await Promise.all([daysBehind(), daysBehind()])).toEqual([0, 0]);
    expect(await reseeds()).toBe(1);
    await lab.json('suspend');
    expect((await client.resume({ wait: false })).nodes).toMatchObject(pending);
    expect([await reseeds(), await reseeds()]).toEqual([2, 2]);
    await lab.json('snapshot save disks --disk-only');
    await lab.json('snapshot restore disks --yes --no-wait');
    expect(await guest('hostname')).toBe('meta\n');
  });

  test('a kept clock stays until it is set, restored over or rebooted', { timeout }, async () => {
    await client.snapshots.restore('s', { yes: true, keepClock: true });
    for (const command of ['up', 'start']) expect(await lab.json([command])).toMatchObject({ operationId: null });
    expect((await lab.json('status --check')).nodes).toMatchObject([{ guest: { clockKept: true }, warnings: [] }]);
    expect(await daysBehind()).toBe(1);
    await client.resume({ setClock: true });
    expect(await daysBehind()).toBe(0);

    await setClockBack();
    await lab.json('suspend');
    await lab.json('resume --keep-clock');
    expect(await daysBehind()).toBe(1);
    await lab.json(restore);
    expect(await daysBehind()).toBe(0);

    await lab.json([...restore, '--keep-clock']);
    const cutOff = client.node('meta').exec(['sudo', 'sh', '-c', 'sync; reboot -f']);
    await expect(cutOff).rejects.toMatchObject({ reason: 'guest_not_ready', failures: [{ left: 'unknown' }] });
    await lab.json('start');
    await setClockBack();
    await lab.json('up');
    expect(await daysBehind()).toBe(0);
  });

  test('a library exec that a restore cuts off may have run', { timeout }, async () => {
    const meta = client.node('meta');
    const cutOff = meta.exec(['sh', '-c', 'touch /tmp/started; sleep 600']).catch((error: unknown) => error);
    await guest('until [ -e /tmp/started ]; do sleep 1; done');
    await lab.json(restore);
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
    await lab.json(restore);
    expect(await fetchOnceListening()).toBe('hello\n');
    await lab.json('suspend');
    await lab.json('resume');
    expect(await fetchOnceListening()).toBe('hello\n');
    await lab.json('restart');
    await guest('mkdir -p /tmp/www; echo again >/tmp/www/index.html; busybox httpd -p 80 -h /tmp/www');
    expect(await fetchOnceListening()).toBe('again\n');
    await lab.json('stop');
    expect((await proxy.finished).exit).toBe(4);
  });
});
