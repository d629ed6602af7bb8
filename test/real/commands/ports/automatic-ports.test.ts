import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { paddock } from '../../../contract/library/built-library.ts';
import { openLab } from '../../../lab/open-lab.ts';
import { readSshBanner } from '../../../lab/ssh/ssh-banner.ts';
import { oneNode } from '../../../lab/two-nodes.ts';

const manifestWith = (ports) => oneNode.replace('nodename: meta', `nodename: meta, vm_ports: ${JSON.stringify(ports)}`);
const lab = openLab({ manifest: manifestWith([22, '5353/udp']) });
afterAll(() => lab.close());

async function hostPorts() {
  const tcp = Number(await lab.output('port meta 22'));
  expect(await readSshBanner(tcp, 30_000)).toContain('SSH-2.0');
  return { tcp, udp: Number(await lab.output('port meta 5353/udp')) };
}

test('the command, status and the library give the same working ports', async () => {
  await lab.check('up');
  const { tcp, udp } = await hostPorts();
  expect(await lab.output('port meta')).toBe(`22/tcp -> 127.0.0.1:${tcp}\n5353/udp -> 127.0.0.1:${udp}\n`);
  const opened = await paddock.openLab({ cwd: lab.folder, env: lab.env });
  const meta = opened.node('meta');
  expect((await opened.status()).nodes[0].ports).toEqual([`127.0.0.1:${tcp}:22`, `127.0.0.1:${udp}:5353/udp`].sort());
  expect((await opened.plan()).nodes).toMatchObject([{ settled: true }]);
  const found = [meta.port(22), meta.port('5353/udp'), meta.port(5353, { protocol: 'udp' })];
  expect(await Promise.all(found)).toEqual([tcp, udp, udp]);
  await expect(meta.port(23)).rejects.toMatchObject({ reason: 'port_not_forwarded' });
  await expect(meta.port(null)).rejects.toMatchObject({ reason: 'usage_error' });
  await opened.dispose();
});

test('the ports survive an edit, a restore and a recreate', async () => {
  const before = await hostPorts();
  await lab.check('snapshot save base');
  writeFileSync(join(lab.folder, 'paddock.yml'), manifestWith([21, 22, '5353/udp']));
  for (const args of [['up'], ['snapshot', 'restore', '--yes', 'base'], ['recreate', '--yes', 'meta']]) {
    await lab.check(args);
    expect(await hostPorts(), args[0]).toEqual(before);
  }
});

test('busy ports move at the next start', async () => {
  const before = await hostPorts();
  await lab.check('stop');
  const holders = [createServer().listen(before.tcp, '127.0.0.1'), createSocket('udp4').bind(before.udp, '127.0.0.1')];
  await Promise.all(holders.map((holder) => once(holder, 'listening')));
  const started = await lab.check('start').finally(() => holders.map((holder) => holder.close()));
  const after = await hostPorts();
  for (const protocol of ['tcp', 'udp']) {
    expect(after[protocol]).not.toBe(before[protocol]);
    expect(started.stderr).toContain(String(after[protocol]));
  }
  expect((await lab.json('up')).operationId).toBeNull();
});
