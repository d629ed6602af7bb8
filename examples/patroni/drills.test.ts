// Breaks the leader of a Patroni cluster in six ways. Each drill runs on its own clone, while a client writes.
import { setTimeout as sleep } from 'node:timers/promises';
import { type Lab, openLab } from 'paddock';
import { afterAll, beforeAll, expect, test as baseTest, vi } from 'vitest';
import {
  type Cluster,
  canConnect,
  commits,
  eventually,
  expectWrites,
  healthyCluster,
  longestGapSeconds,
  missingCommits,
  run,
  servers,
  sql,
  startWriter,
} from './cluster.ts';

vi.setConfig({ hookTimeout: 60 * 60_000, testTimeout: 20 * 60_000 });

/** The lifetime of the leader lock: `ttl` in setup/patroni.sh. */
const ttlMs = 30_000;
const writeBlock = ['dd', 'if=/dev/zero', 'of=/data/probe', 'bs=4k', 'count=1', 'conv=fsync'];
const results: Record<string, object> = {};
let source: Lab;

beforeAll(async () => {
  source = await openLab({ cwd: import.meta.dirname, file: 'paddock.yml', temporary: true, disposeOnExit: true });
  await source.up({ cache: true });
  const { leader, standby } = await healthyCluster(source);
  // Patroni recognizes PostgreSQL by its start time, and can lose track of it after the clock jumps. A clone's clock
  // jumps to the present, so Patroni starts afterwards. The time service would cause another jump after a pause.
  for (const node of [standby, leader]) await run(source, node, 'systemctl', 'stop', 'patroni', 'systemd-timesyncd');
  await source.snapshots.save('ready');
  // Clones need only the snapshot.
  await source.stop({ force: true });
});

afterAll(async () => {
  console.table(results);
  await source?.dispose();
});

/** Gives each drill a healthy cluster under writes. Prints Patroni's logs if the drill fails. */
const test = baseTest.extend<{ cluster: Cluster }>({
  cluster: async ({ signal, task }, use) => {
    const lab = await source.clone({ snapshot: 'ready', signal });
    try {
      await Promise.all(servers.map((node) => run(lab, node, 'systemctl', 'start', 'patroni')));
      const cluster = await healthyCluster(lab);
      await startWriter(cluster);
      await expectWrites(cluster, cluster.leader);
      await use(cluster);
      if (task.result?.state === 'fail') await printLogs(lab);
    } finally {
      await lab.dispose();
    }
  },
});

test('power cut', async ({ cluster, task }) => {
  const { lab, leader, standby } = cluster;
  await lab.stop({ nodes: [leader], force: true });
  expect(await canConnect(lab, standby, leader, 22)).toBe(false);
  await expectWrites(cluster, standby);

  await lab.start({ nodes: [leader] });
  await expectRecovery(task.name, cluster);
});

test('paused leader', async ({ cluster, task }) => {
  const { lab, leader, standby } = cluster;
  await lab.faults.pause([leader]);
  expect(await canConnect(lab, standby, leader, 22)).toBe(false);
  await expectWrites(cluster, standby);

  // The old leader wakes up as a primary, with the writer still connected.
  await lab.faults.heal();
  await expectRecovery(task.name, cluster);
});

test('partition', async ({ cluster, task }) => {
  const { lab, leader, standby } = cluster;
  await lab.network.partition([leader]);
  expect(await canConnect(lab, leader, 'etcd', 2379)).toBe(false);
  expect(await canConnect(lab, leader, standby, 5432)).toBe(false);
  await expectWrites(cluster, standby);

  await lab.faults.heal();
  await expectRecovery(task.name, cluster);
});

test('leader cut off from etcd', async ({ cluster, task }) => {
  const { lab, leader, standby } = cluster;
  await lab.network.partition([leader], { from: ['etcd'] });
  expect(await canConnect(lab, leader, 'etcd', 2379)).toBe(false);
  expect(await canConnect(lab, leader, standby, 5432)).toBe(true);
  await expectWrites(cluster, standby);
  // The old leader could not renew its lock, so it has demoted itself.
  await eventually(async () => expect(await sql(lab, leader, 'SELECT pg_is_in_recovery()')).toBe('t'));

  await lab.faults.heal();
  await expectRecovery(task.name, cluster);
});

test('stalled disk', async ({ cluster, task }) => {
  const { lab, leader, standby } = cluster;
  await lab.faults.disk(leader, '/data', { stall: true });
  const write = run(lab, leader, ...writeBlock);
  expect(await Promise.race([write, sleep(2 * ttlMs, 'stalled')])).toBe('stalled');
  // Patroni renews the lock without writing to the disk, so it does not fail over.
  expect(await sql(lab, standby, 'SELECT pg_is_in_recovery()')).toBe('t');

  await lab.faults.heal();
  await write;
  const { outageSeconds } = await expectRecovery(task.name, cluster);
  expect(outageSeconds).toBeGreaterThan(ttlMs / 1000);
});

test('failing disk', async ({ cluster, task }) => {
  const { lab, leader, standby } = cluster;
  await lab.faults.disk(leader, '/data', { errors: true });
  const { stderr } = await lab.node(leader).exec(writeBlock, { sudo: true, env: { LC_ALL: 'C' } });
  expect(stderr).toMatch(/Input\/output error|Read-only file system/u);
  await expectWrites(cluster, standby);

  await lab.faults.heal();
  // After I/O errors, ext4 can stay read-only until it is mounted again.
  await lab.restart({ nodes: [leader] });
  await expectRecovery(task.name, cluster);
});

/** Requires a healthy cluster that accepts writes and has every acknowledged commit. Adds the drill to the table. */
async function expectRecovery(drill: string, cluster: Cluster) {
  const { lab } = cluster;
  const { leader, standby } = await healthyCluster(lab);
  await expectWrites(cluster, leader);
  const acknowledged = await commits(cluster);
  const lost = await missingCommits(lab, leader, acknowledged);
  const outageSeconds = longestGapSeconds(acknowledged);
  results[drill] = {
    failover: leader !== cluster.leader,
    'seconds without a writable leader': Number(outageSeconds.toFixed(1)),
    acknowledged: acknowledged.length,
    lost: lost.length,
  };
  expect(lost).toEqual([]);
  await eventually(async () => expect(await missingCommits(lab, standby, acknowledged)).toEqual([]));
  return { outageSeconds };
}

async function printLogs(lab: Lab) {
  for (const node of servers) {
    // A stopped or paused node cannot answer.
    console.log(await run(lab, node, 'journalctl', '--unit=patroni', '--lines=200').catch(String));
  }
}
