// The mini image has no VLAN driver. One Debian node plays both ends, with the NIC `far` in a network namespace.
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { rootShell } from '../../lab/commands.ts';
import { debianSkipReason } from '../../lab/images/debian-image.ts';
import { openDebianLab } from '../../lab/images/debian-template.ts';
import { decodeCapture } from '../../lab/network/pcap.ts';
import { until } from '../../lab/until.ts';

const setUp = `
vlan() {
  ip $1 link add link $2 name v$3 type vlan id $3
  ip $1 address add $4/24 dev v$3
  ip $1 link set $2 up
  ip $1 link set v$3 up
}
ip netns add far
ip link set far netns far
vlan '' near 10 172.16.10.1
vlan '' near 20 172.16.20.1
vlan '-n far' far 10 172.16.10.2
vlan '-n far' far 30 172.16.20.2`;

test.skipIf(debianSkipReason !== null)('a network carries VLAN tags', { timeout: 30 * 60_000 }, async () => {
  const opened = await openDebianLab({ checkUnits: true });
  onTestFinished(() => opened.close());
  const lab = opened.with({ ...rootShell, timeoutMs: 20 * 60_000 });
  const capture = lab.start('network capture --network trunk -w trunk.pcap');
  await until('the capture to begin', () => capture.stderr().includes('capturing'));
  await lab.guest('meta', setUp);
  // A peer that answers refuses the connection.
  const connect = async (address: string) =>
    (await lab.runGuest('meta', `timeout 30 bash -c 'exec 3<>/dev/tcp/${address}/9'`)).stderr;
  expect(await connect('172.16.10.2')).toContain('Connection refused');
  expect(await connect('172.16.20.2')).toContain('No route to host');
  capture.child.kill('SIGINT');
  await capture.finished;
  const frames = decodeCapture(join(lab.folder, 'trunk.pcap'), 'tcp', 'vlan.id', 'ip.src');
  expect([...new Set(frames)]).toEqual(['10 172.16.10.1', '10 172.16.10.2']);
});
