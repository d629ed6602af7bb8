// `paddock changes` on an unchanged Debian node, and again with ten times its files.
import { execFileSync } from 'node:child_process';
import { linkSync } from 'node:fs';
import { join } from 'node:path';
import { absoluteSshFiles, sshArgv, sshControlArgv } from '../../src/core/guest/ssh.ts';
import { labDirectories } from '../../src/core/state/paths.ts';
import { bootedNode } from '../debian-labs.ts';
import { commandTimeoutMs, peakMemoryMiB, run } from '../labs.ts';
import type { Options } from '../options.ts';
import type { Measurement, Suite } from '../runner.ts';
import { targets } from '../targets.mjs';

const compare = ['changes', '--exit-code'];

export function changesSuites({ guestRounds }: Options): Suite[] {
  return [[plain(guestRounds), tenfold(guestRounds)]];
}

function plain(rounds: number): Measurement {
  return {
    groups: ['changes'],
    rounds,
    rows: [
      { name: 'changes of an unchanged Debian node', series: 'plain', baseline: 'find', target: targets.changes },
      { name: 'First record of a Debian node', series: 'first' },
    ],
    async open(subject) {
      const lab = await subject.once(bootedNode);
      await subject.time('first', () => run(lab, ['changes', '--save', 'plain']));
      const [{ ssh: address }] = (await lab.json('status')).nodes;
      const socket = join(lab.folder, 'ssh');
      const [enter, ...namespace] = lab.enterNetwork;
      const ssh = (args) => execFileSync(enter, [...namespace, 'ssh', ...args], { stdio: 'ignore' });
      const find = (mode: 'open' | 'reuse') =>
        sshArgv(
          { ...address, uuid: lab.state().nodes.meta.uuid, control: { socket, mode } },
          absoluteSshFiles({ absolute: (path) => join(lab.home, path) }),
          { command: ['sudo', 'find', '/', '-xdev', '-ls'], terminal: false, connectTimeoutSeconds: 60 },
        );
      ssh(find('open'));
      const reuse = find('reuse');
      return async (round) => {
        await subject.time('find', () => ssh(reuse));
        await subject.time('plain', () => run(lab, compare));
        if (round === rounds - 1) ssh(sshControlArgv(socket, 'exit'));
      };
    },
  };
}

/** The added files are empty, and have the names of those in /usr. The 20 nodes exist only as copies of the stored record. */
function tenfold(rounds: number): Measurement {
  const copy = `wanted=$((9 * $(find / -xdev | wc -l))); cp -a --attributes-only /usr /srv/0
    for n in $(seq $((wanted / $(find /usr | wc -l)))); do cp -al /srv/0 /srv/$n; done`;
  const memory = { unit: 'MiB', target: targets.changesMemory } as const;
  return {
    groups: ['changes'],
    rounds,
    rows: [
      { name: 'changes with ten times the files', series: 'large', baseline: 'plain', target: targets.changesScale },
      { name: 'Peak memory of changes when these files are new', series: 'added', ...memory },
      { name: 'Peak memory of changes for 20 such records', series: 'twenty', ...memory },
    ],
    async open(subject) {
      const lab = await subject.once(bootedNode);
      const peak = (line: string) => peakMemoryMiB(lab, subject.build.program, line.split(' '));
      await lab.guest('meta', copy, { sudo: true, errexit: true, timeoutMs: commandTimeoutMs });
      subject.record('added', await peak('changes --since plain --save large'));
      const stored = (file: string) => join(lab.home, labDirectories.guestRecords, file);
      return async (round) => {
        await subject.time('large', () => run(lab, compare));
        if (round < rounds - 1) return;
        for (let node = 1; node < 20; node += 1) linkSync(stored('large@meta'), stored(`large@n${node}`));
        subject.record('twenty', await peak('changes --since large --until large'));
      };
    },
  };
}
