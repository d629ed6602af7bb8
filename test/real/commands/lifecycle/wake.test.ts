import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { withRealQemu } from '../../../lab/with-real-qemu.ts';
import { paddock as library } from '../../../contract/library/built-library.ts';
import { type Lab, openLab } from '../../../lab/open-lab.ts';
import { oneNode } from '../../../lab/two-nodes.ts';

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

  test('a kept clock stays until it is set', { timeout }, async () => {
    await client.snapshots.restore('s', { yes: true, keepClock: true });
    for (const command of ['up', 'start']) expect(await lab.json([command])).toMatchObject({ operationId: null });
    expect((await lab.json('status --check')).nodes).toMatchObject([{ guest: { clockKept: true }, warnings: [] }]);
    expect(await daysBehind()).toBe(1);
    await client.resume({ setClock: true });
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
});
