// Segments, faults and captures on the networks of `vm_nics`.
import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { rootShell } from '../../../lab/commands.ts';
import { type Lab, openLab } from '../../../lab/open-lab.ts';
import { decodeCapture } from '../../../lab/network/pcap.ts';
import type { RunningCommand } from '../../../lab/run-command.ts';
import { until } from '../../../lab/until.ts';
import { withRealQemu } from '../../../lab/with-real-qemu.ts';

/** `red` and `blue` use one subnet, so only the switch separates them. */
const manifest = `all:
  vars: { vm_image: local-mini, vm_cpu: 1, vm_mem: 256MiB, vm_disk: 1GiB, vm_disks: [], vm_interface: lab0 }
  hosts:
    10.10.10.10:
      nodename: a
      vm_nics: [{ network: red, address: 192.168.1.1/24, name: red0 }, { network: trunk, name: trunk0 }]
    10.10.10.11:
      nodename: b
      vm_nics: [{ network: red, address: 192.168.1.2/24, name: red0 }, { network: trunk, name: trunk0 }]
    10.10.10.12:
      nodename: c
      vm_nics: [{ network: blue, name: blue0 }]
`;

const addresses = { a: '10.10.10.10', b: '10.10.10.11', c: '10.10.10.12' };
const peers = { lab0: '10.10.10.11', red0: '192.168.1.2' };

/** Exactly these NICs of `a` have no carrier, and its other NICs reach `b`. */
async function expectDown(lab: Lab, ...names: string[]) {
  const down = async () => {
    const links = await lab.guest('a', 'ip -o link');
    return Array.from(links.matchAll(/(\w+): <NO-CARRIER/gu), ([, name]) => name).toSorted();
  };
  await expect.poll(down, { timeout: 30_000 }).toEqual(names);
  for (const [name, address] of Object.entries(peers)) {
    const { exit } = await lab.runGuest('a', `ping -c 1 -W ${names.includes(name) ? 1 : 10} ${address}`);
    expect(exit === 0, name).toBe(!names.includes(name));
  }
}

withRealQemu(() => {
  let lab: Lab;
  const reaches = async (node: string, address: string) =>
    (await lab.runGuest(node, `ping -c 1 -W 4 ${address}`)).exit === 0;
  const capturing = async (command: RunningCommand, times = 1) => {
    await until('the capture to begin', () => command.stderr().split('capturing').length > times);
    return command;
  };
  const interrupt = ({ child, finished }: RunningCommand) => {
    process.kill(-child.pid, 'SIGINT');
    return finished;
  };
  const pings = (file: string) => decodeCapture(join(lab.folder, file), 'icmp.type == 8', 'ip.src', 'ip.dst');

  async function echoesReceived(node: string): Promise<number> {
    const [names, values] = (await lab.guest(node, 'grep ^Icmp: /proc/net/snmp'))
      .split('\n')
      .map((line) => line.split(' '));
    return Number(values[names.indexOf('InEchos')]);
  }

  /** The directions in which a ping arrives, answered or not. The sender has to resolve the address anew. */
  async function arriving(...directions: string[]): Promise<string[]> {
    const arrived = [];
    for (const direction of directions) {
      const [from, to] = direction.split('>');
      const before = await echoesReceived(to);
      await lab.guest(from, `ip neigh flush dev lab0 && { ping -c 1 -W 3 ${addresses[to]} || true; }`);
      if ((await echoesReceived(to)) > before) arrived.push(direction);
    }
    return arrived;
  }

  beforeAll(async () => {
    lab = openLab({ manifest, isolateNetwork: true }).with({ ...rootShell, timeoutMs: 600_000 });
    await lab.check('up');
  }, 900_000);
  afterAll(() => lab.close());

  test('each network is an isolated segment', async () => {
    await lab.guest('c', 'ip address add 192.168.1.3/24 dev blue0; ip link set blue0 up');
    expect(await reaches('a', '192.168.1.2')).toBe(true);
    expect(await reaches('c', '192.168.1.2')).toBe(false);
    expect(await lab.guest('c', 'cat /sys/class/net/blue0/statistics/rx_packets')).toBe('0');
    expect((await lab.json('network status')).networks).toEqual([
      { name: 'inventory', nodes: ['a', 'b', 'c'] },
      { name: 'red', nodes: ['a', 'b'] },
      { name: 'trunk', nodes: ['a', 'b'] },
      { name: 'blue', nodes: ['c'] },
    ]);
  });

  test('a fault affects one network or all of them', async () => {
    const paths = async () => [await reaches('a', '10.10.10.11'), await reaches('a', '192.168.1.2')];
    await lab.check('network partition a --network red');
    expect(await paths()).toEqual([true, false]);
    await lab.check('network partition a');
    expect(await paths()).toEqual([false, false]);
    await lab.check('network heal --network red');
    expect(await paths()).toEqual([false, true]);
    await lab.check('network heal');
    await lab.check('network delay b 0ms --loss 100% --network inventory');
    expect(await paths()).toEqual([false, true]);
    await lab.check('network heal');
  });

  test('captures filter their frames, hold no lock and outlast the switch', async () => {
    const captures = await Promise.all(
      ['-w all.pcap --json', 'c -w c.pcap', '--network red -w red.pcap'].map((args) =>
        capturing(lab.start(`network capture ${args}`)),
      ),
    );
    const startedSeconds = Date.now() / 1000;
    expect(await reaches('a', '192.168.1.2')).toBe(true);
    process.kill((await lab.json('status')).network.switch.pid, 'SIGKILL');
    await lab.check('network heal');
    await Promise.all(captures.map((capture) => capturing(capture, 2)));
    expect(await reaches('a', '10.10.10.12')).toBe(true);
    const results = await Promise.all(captures.map(interrupt));

    expect(results.map(({ exit }) => exit)).toEqual([0, 0, 0]);
    const [red, inventory] = ['192.168.1.1 192.168.1.2', '10.10.10.10 10.10.10.12'];
    expect(['all.pcap', 'c.pcap', 'red.pcap'].map(pings)).toEqual([[red, inventory], [inventory], [red]]);
    const times = decodeCapture(join(lab.folder, 'all.pcap'), 'frame', 'frame.time_epoch').map(Number);
    expect(JSON.parse(results[0].stdout)).toMatchObject({ frames: times.length, dropped: 0 });
    expect(times.at(-1)).toSatisfy((seconds: number) => seconds > startedSeconds && seconds < Date.now() / 1000);
  });

  test('a reader that stalls loses frames, and stalls neither the lab nor Ctrl-C', async () => {
    execFileSync('mkfifo', [join(lab.folder, 'unread')]);
    const stalled = await capturing(lab.start('network capture -w unread --json'));
    const stopped = await capturing(lab.start('network capture -w stopped.pcap --json'));
    process.kill(-stopped.child.pid, 'SIGSTOP');
    await lab.guest('b', 'mkdir /www; truncate -s 30M /www/file; httpd -p 8080 -h /www');
    await lab.guest('a', 'wget -q -O /dev/null http://192.168.1.2:8080/file');
    process.kill(-stopped.child.pid, 'SIGCONT');
    const [unread, late] = (await Promise.all([stalled, stopped].map(interrupt))).map(({ stdout }) =>
      JSON.parse(stdout),
    );
    expect(unread.frames).toBe(0);
    expect(unread.dropped).toBeGreaterThan(20_000);
    expect(late.dropped).toBeGreaterThan(10_000);
    expect(late.frames + late.dropped).toBeGreaterThan(20_000);
    expect(decodeCapture(join(lab.folder, 'stopped.pcap'), 'frame', 'frame.len')).toHaveLength(late.frames);
  });

  test('a cut separates only its pair, in one direction or both, until either node is healed', async () => {
    await lab.check('network partition a --from b');
    expect(await arriving('a>b', 'b>a', 'a>c', 'c>b')).toEqual(['a>c', 'c>b']);
    await lab.check('network heal b');
    await lab.check('network partition a --from b --one-way');
    expect(await arriving('a>b', 'b>a', 'a>c')).toEqual(['b>a', 'a>c']);
    await lab.check('network heal');
  });

  test('the state overrides the carrier in saved memory', async () => {
    await lab.check('network partition a --network red --link-down');
    await expectDown(lab, 'red0');
    await lab.check('snapshot save red-down');
    await lab.check('network heal');
    await lab.check('network partition a --network inventory --link-down');
    await lab.check('snapshot restore red-down --yes');
    await expectDown(lab, 'lab0');
    await lab.check('suspend');
    await lab.check('network heal');
    await lab.check('network partition a --network red --link-down');
    await lab.check('resume');
    await expectDown(lab, 'red0');
    await lab.check('network heal');
    await expectDown(lab);
  });

  test('a refused capture leaves the file alone', async () => {
    const file = join(lab.folder, 'kept.pcap');
    writeFileSync(file, 'earlier');
    const reasonOf = async (args: string) => (await lab.runJson(`network capture ${args}`)).json.reason;
    expect(await reasonOf('--network green -w kept.pcap')).toBe('unknown_network');
    expect(await reasonOf('d -w kept.pcap')).toBe('unknown_node');
    expect(await reasonOf('c --network red -w kept.pcap')).toBe('usage_error');
    expect(await reasonOf('-w -')).toBe('usage_error');
    expect(await reasonOf('-w absent/file')).toBe('file_error');
    expect(await reasonOf('-w /dev/full')).toBe('disk_full');
    const capture = await capturing(lab.start('network capture -w last.pcap'));
    await lab.check('stop --force');
    expect(await reasonOf('-w kept.pcap')).toBe('nothing_to_capture');
    expect(readFileSync(file, 'utf8')).toBe('earlier');
    await lab.check('purge --yes');
    expect(await capture.finished).toMatchObject({ exit: 0 });
  });
});
