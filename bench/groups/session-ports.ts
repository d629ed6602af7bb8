// What vm_auto_ports costs in a Debian node: the wait for a new port, the time of a command, and the CPU time of an idle session.
import { readFileSync, writeFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Lab } from '../../test/lab/open-lab.ts';
import { cpuMs, processesOf } from '../cpu-time.ts';
import { debianManifest, openDebianLab, rootSkipReason, run } from '../labs.ts';
import type { Options } from '../options.ts';
import type { Measurement, Suite } from '../runner.ts';
import type { Subject } from '../subject.ts';

const common = {
  groups: ['develop', 'session-ports'],
  skipReason: rootSkipReason,
  aloneReason: 'version 0.10 has no vm_auto_ports',
};
const idleMs = 30_000;
/** The guest's checks have slowed down by then. */
const settleMs = 8000;

const server = `use IO::Socket::INET; $| = 1; select undef, undef, undef, $ARGV[0];
  my $server = IO::Socket::INET->new(LocalAddr => "127.0.0.1:3000", Listen => 5, ReuseAddr => 1) or die $!;
  print "listening\\n"; print { $server->accept } "hello\\n"`;
/** Runs on the lab's network, and prints the microseconds from the server's message to its answer. */
const client = `"$@" | { read -r _ || exit; start=\${EPOCHREALTIME/[.,]}
  until read -r _ </dev/tcp/127.0.0.1/3000; do sleep 0.01; done 2>/dev/null; echo $((\${EPOCHREALTIME/[.,]} - start)); }`;

export function sessionPortSuites({ guestRounds }: Options): Suite[] {
  return [[firstAnswer(2 * guestRounds), repeatedExec(2 * guestRounds), idleSession()]];
}

function firstAnswer(rounds: number): Measurement {
  const target = { goal: 1000 };
  return {
    ...common,
    rounds,
    rows: [
      { name: 'From listen in the guest to an answer on the host', series: 'answer', target },
      { name: 'The same for a server that listens at once', series: 'firstAnswer', target },
    ],
    open: (subject) => async (round) => {
      const lab = await subject.once(openNode);
      // The delays cover every phase of the guest's checks.
      for (const [series, seconds] of Object.entries({ answer: settleMs / 1000 + round / rounds, firstAnswer: 0 })) {
        const command = ['exec', 'meta', '--', 'perl', '-e', server, String(seconds)];
        subject.record(series, Number(await lab.output(command, { under: ['bash', '-c', client, 'bash'] })) / 1000);
      }
    },
  };
}

function repeatedExec(rounds: number): Measurement {
  return {
    ...common,
    rounds,
    rows: [{ name: 'Five execs with vm_auto_ports', series: 'with', baseline: 'without', target: { goal: 1.05 } }],
    open: (subject) => (round) =>
      inBothModes(subject, round, async (lab, series) => {
        const exec = () => run(lab, ['exec', 'meta', '--', 'true']);
        await exec();
        await subject.time(series, async () => {
          for (let count = 0; count < 5; count += 1) await exec();
        });
      }),
  };
}

function idleSession(): Measurement {
  return {
    ...common,
    rounds: 3,
    rows: [
      { name: 'Added CPU time of an idle session per second', series: 'added', target: { goal: 10 } },
      { name: 'without vm_auto_ports', series: 'idle', isDetail: true },
    ],
    open: (subject) => async (round) => {
      const usedMs = {};
      await inBothModes(subject, round, async (lab, mode) => {
        const session = lab.start('exec meta -- cat', { keepsStdinOpen: true });
        await sleep(settleMs);
        const pids = [...new Set([session.child.pid, ...processesOf(lab)])];
        const beforeMs = cpuMs(pids);
        await sleep(idleMs);
        usedMs[mode] = ((cpuMs(pids) - beforeMs) * 1000) / idleMs;
        session.child.stdin.end();
        await session.finished;
      });
      subject.record('added', usedMs['with'] - usedMs['without']);
      subject.record('idle', usedMs['without']);
    },
  };
}

/** Alternates the order, so that neither mode always follows the other. */
async function inBothModes(subject: Subject, round: number, work: (lab: Lab, mode: string) => Promise<void>) {
  const lab = await subject.once(openNode);
  for (const isOn of round % 2 === 0 ? [true, false] : [false, true]) {
    const manifest = readFileSync(lab.manifest, 'utf8').replace(/vm_auto_ports: \w+/u, `vm_auto_ports: ${isOn}`);
    writeFileSync(lab.manifest, manifest);
    await run(lab, ['up']);
    await work(lab, isOn ? 'with' : 'without');
  }
}

async function openNode(subject: Subject): Promise<Lab> {
  const manifest = debianManifest.replace('vm_mem: 1GiB', 'vm_mem: 2GiB, vm_login_shell: true, vm_auto_ports: true');
  const lab = await openDebianLab(subject, manifest);
  await run(lab, ['up']);
  await lab.guest('meta', 'systemctl is-system-running --wait');
  return lab;
}
