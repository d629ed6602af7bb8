// A day with a node from `init dev`: its start, its idle time, a command, and the wait for a new port.
import { execFileSync } from 'node:child_process';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { releases } from '../../test/compat/releases.ts';
import type { Lab } from '../../test/lab/open-lab.ts';
import { minimumSamples } from '../comparison.ts';
import { cpuMs, processesOf } from '../cpu-time.ts';
import { waitUntilIdle } from '../debian-labs.ts';
import { debianManifest, openDebianLab, rootSkipReason, run } from '../labs.ts';
import type { Options } from '../options.ts';
import type { Measurement, Suite } from '../runner.ts';
import type { Subject } from '../subject.ts';
import { targets } from '../targets.mjs';

const common = { groups: ['start'], skipReason: rootSkipReason };
const idleMs = 30_000;
/** The work that follows a login has ended by then. */
const settleMs = 10_000;
const share =
  '{ host: shop, guest: /src, readonly: false, workdir: true, same_path: true, watch: true, guest_dirs: [node_modules] }';

const server = `use IO::Socket::INET; $| = 1; select undef, undef, undef, $ARGV[0];
  my $server = IO::Socket::INET->new(LocalAddr => "127.0.0.1:3000", Listen => 5, ReuseAddr => 1) or die $!;
  print "listening\\n"; print { $server->accept } "hello\\n"`;
/** Runs on the lab's network, and prints the microseconds from the server's message to its answer. */
const client = `"$@" | { read -r _ || exit; start=\${EPOCHREALTIME/[.,]}
  until read -r _ </dev/tcp/127.0.0.1/3000; do sleep 0.01; done 2>/dev/null; echo $((\${EPOCHREALTIME/[.,]} - start)); }`;

export function startSuites({ guestRounds: rounds }: Options): Suite[] {
  return [[starts(rounds), firstAnswer(2 * rounds), repeatedExec(3 * rounds), idleNode()]];
}

function starts(rounds: number): Measurement {
  return {
    ...common,
    rounds,
    rows: [
      { name: 'start of a Debian node', series: 'start', baselineCommit: releases['0.11.0'].commit },
      { name: 'stop of a Debian node', series: 'stop' },
    ],
    async open(subject) {
      const lab = await subject.once(devNode);
      return async () => {
        for (const command of ['stop', 'start']) await subject.time(command, () => run(lab, [command]));
        await lab.guest('meta', 'systemctl is-system-running --wait');
      };
    },
  };
}

function firstAnswer(rounds: number): Measurement {
  return {
    ...common,
    rounds,
    rows: [
      { name: 'From listen in the guest to an answer on the host', series: 'answer', target: targets.firstAnswer },
      { name: 'The same for a server that listens at once', series: 'firstAnswer', target: targets.firstAnswer },
    ],
    open: (subject) => async (round) => {
      const lab = await subject.once(devNode);
      // The delays cover every phase of a guest that polls.
      for (const [series, seconds] of Object.entries({ answer: 3 + round / rounds, firstAnswer: 0 })) {
        const command = ['exec', 'meta', '--', 'perl', '-e', server, String(seconds)];
        subject.record(series, Number(await lab.output(command, { under: ['bash', '-c', client, 'bash'] })) / 1000);
        // The port closes meanwhile.
        await sleep(1_500);
      }
    },
  };
}

function repeatedExec(rounds: number): Measurement {
  return {
    ...common,
    rounds,
    rows: [{ name: 'Repeated exec with the manifest of init dev', series: 'exec', baseline: 'plainExec' }],
    open: (subject) => async () => {
      for (const [series, lab] of await nodesOf(subject, 'exec', 'plainExec')) {
        await run(lab, ['exec', 'meta', '--', 'true']);
        await subject.time(series, () => run(lab, ['exec', 'meta', '--', 'true']));
      }
    },
  };
}

function idleNode(): Measurement {
  return {
    ...common,
    groups: [...common.groups, 'idle'],
    rounds: minimumSamples,
    rows: [
      {
        name: 'Idle CPU time per second with an open session',
        series: 'idle',
        baseline: 'plainIdle',
        target: targets.devIdle,
      },
    ],
    open: (subject) => async () => {
      const nodes = await nodesOf(subject, 'idle', 'plainIdle');
      const session = nodes[0][1].start('exec meta -- cat', { keepsStdinOpen: true });
      await sleep(settleMs);
      const measure = async ([series, lab]: [string, Lab], index: number) => {
        const pids = [...new Set([...(index === 0 ? [session.child.pid] : []), ...processesOf(lab)])];
        const beforeMs = cpuMs(pids);
        await sleep(idleMs);
        subject.record(series, ((cpuMs(pids) - beforeMs) * 1000) / idleMs);
      };
      await Promise.all(nodes.map(measure));
      session.child.stdin.end();
      await session.finished;
    },
  };
}

/** Only this build has the node without shares, which is the baseline of both. */
async function nodesOf(subject: Subject, series: string, baseline: string): Promise<[string, Lab][]> {
  const nodes: [string, Lab][] = [[series, await subject.once(devNode)]];
  return subject.build.isCurrent ? [...nodes, [baseline, await subject.once(plainNode)]] : nodes;
}

async function devNode(subject: Subject): Promise<Lab> {
  const fields = `vm_mem: 2GiB, vm_login_shell: true, vm_auto_ports: true, vm_shares: [${share}]`;
  const lab = await openDebianLab(subject, debianManifest.replace('vm_mem: 1GiB', fields));
  const cwd = join(lab.folder, 'shop');
  mkdirSync(cwd);
  execFileSync('git', ['init', '-q', cwd]);
  await boot(lab);
  return lab.with({ cwd });
}

async function plainNode(subject: Subject): Promise<Lab> {
  return boot(await openDebianLab(subject, debianManifest.replace('1GiB', '2GiB')));
}

async function boot(lab: Lab): Promise<Lab> {
  await run(lab, ['up']);
  await run(lab, ['exec', 'meta', '--', 'sh', '-c', waitUntilIdle]);
  return lab;
}
