// Observes the cluster and controls the writer.
import type { Lab } from 'paddock';
import { expect, vi } from 'vitest';

/** A lab, and the roles of its servers when it was found healthy. */
export interface Cluster {
  lab: Lab;
  leader: string;
  standby: string;
}

interface Commit {
  id: string;
  server: string;
  /** The writer's monotonic clock at the acknowledgement. */
  seconds: number;
}

export const servers = ['db1', 'db2'];

/** Retries a check until it passes. The limit allows for software emulation on a busy host. */
export function eventually<T>(check: () => Promise<T>): Promise<T> {
  return vi.waitFor(check, { timeout: 300_000, interval: 2000 });
}

/** Runs a command as root, requires it to succeed and returns its output. */
export async function run(lab: Lab, node: string, ...argv: string[]): Promise<string> {
  const { exitCode, stdout, stderr } = await lab.node(node).exec(argv, { sudo: true, cwd: '/' });
  expect(exitCode, `${node}: ${argv.join(' ')}: ${stderr}`).toBe(0);
  return stdout.trim();
}

export function sql(lab: Lab, node: string, query: string): Promise<string> {
  return run(lab, node, 'psql', '-h', '127.0.0.1', '-U', 'postgres', '-XAtc', query);
}

export async function canConnect(lab: Lab, from: string, to: string, port: number): Promise<boolean> {
  const { exitCode } = await lab.node(from).exec(['timeout', '5', 'bash', '-c', `: </dev/tcp/${to}/${port}`]);
  return exitCode === 0;
}

/** Waits until Patroni and PostgreSQL agree that there is a leader with a synchronous standby. */
export function healthyCluster(lab: Lab): Promise<Cluster> {
  return eventually(async () => {
    const answer = await run(lab, 'etcd', 'curl', '-fsSm10', 'http://db1:8008/cluster');
    const members: { name: string; role: string }[] = JSON.parse(answer).members;
    const leader = members.find(({ role }) => role === 'leader')?.name;
    const standby = members.find(({ role }) => role === 'sync_standby')?.name;
    if (leader === undefined || standby === undefined) throw new Error(`the cluster is degraded: ${answer}`);
    const replication = await sql(lab, leader, 'SELECT application_name, state, sync_state FROM pg_stat_replication');
    expect(replication).toBe(`${standby}|streaming|sync`);
    return { lab, leader, standby };
  });
}

/** The writer runs on the standby's node, which no drill stops, and which still reaches a leader that has lost etcd. */
export async function startWriter({ lab, leader, standby }: Cluster): Promise<void> {
  await sql(lab, leader, 'CREATE TABLE writes (id text PRIMARY KEY)');
  await lab.node(standby).upload('writer.py', '/tmp/writer.py');
  const unit = ['--unit=writer', '-pStandardOutput=file:/run/commits', '-pStandardError=journal'];
  await run(lab, standby, 'systemd-run', ...unit, 'python3', '/tmp/writer.py', ...servers);
}

/** The commits that the servers have acknowledged so far, oldest first. */
export async function commits({ lab, standby }: Cluster): Promise<Commit[]> {
  const { stdout, exitCode, truncated } = await lab.node(standby).exec(['cat', '/run/commits']);
  expect({ exitCode, truncated }).toEqual({ exitCode: 0, truncated: false });
  const lines = stdout.split('\n').slice(0, -1);
  return lines.map((line) => JSON.parse(line));
}

/** Waits until a server has acknowledged ten more commits. */
export async function expectWrites(cluster: Cluster, node: string): Promise<void> {
  const count = async () => (await commits(cluster)).filter(({ server }) => server === node).length;
  const before = await eventually(count);
  await eventually(async () => expect(await count(), `commits on ${node}`).toBeGreaterThanOrEqual(before + 10));
}

/** The IDs of the commits that a server does not have. */
export async function missingCommits(lab: Lab, node: string, acknowledged: Commit[]): Promise<string[]> {
  const stored = new Set((await sql(lab, node, 'TABLE writes')).split('\n'));
  return acknowledged.map(({ id }) => id).filter((id) => !stored.has(id));
}

export function longestGapSeconds(acknowledged: Commit[]): number {
  let longest = 0;
  let previous = Infinity;
  for (const { seconds } of acknowledged) {
    longest = Math.max(longest, seconds - previous);
    previous = seconds;
  }
  return longest;
}
