// Vagrant as the baseline. It runs in the turns of this build, and both builds are divided by those times.
// Paddock's guests are idle while Vagrant boots, and the other commands run after cloud-init has finished.
import type { Lab } from '../../test/lab/open-lab.ts';
import type { Row } from '../comparison.ts';
import { bootedNode, createMarker, deleteMarker, saveWithMarker, waitUntilIdle } from '../debian-labs.ts';
import { debianWarmMiB, run, type Runner, warmMemory } from '../labs.ts';
import type { Options } from '../options.ts';
import type { Measurement } from '../runner.ts';
import type { Subject } from '../subject.ts';
import { openVagrant, type VagrantPeer, vagrantSkipReason } from '../vagrant/peer.ts';

const common = { groups: ['vagrant'], skipReason: vagrantSkipReason };
const paddockTrue = ['exec', 'meta', '--', 'true'];
const vagrantSsh = (command: string) => ['ssh', '--no-tty', '-c', command];

export function vagrantMeasurements({ guestRounds }: Options): Measurement[] {
  return [shortCommands(guestRounds), starts(guestRounds), restores(guestRounds)];
}

export function repeatedBoots({ guestRounds }: Options): Measurement {
  return {
    ...common,
    groups: ['vagrant-up'],
    rounds: guestRounds,
    rows: [{ name: 'Vagrant: First up of a tuned Debian node', series: 'firstUp', baseline: 'vagrant.firstUp' }],
    open: (subject) => async () => {
      const lab = await bootedNode(subject);
      if (subject.build.isCurrent) await (await bootVagrant(subject, lab)).close();
      await lab.close();
    },
  };
}

function shortCommands(rounds: number): Measurement {
  const commands = [
    { name: 'up of a running node', paddockArgs: ['up'], vagrantArgs: ['up'] },
    { name: 'status', paddockArgs: ['status'], vagrantArgs: ['status'] },
    { name: 'Running true in the guest', paddockArgs: paddockTrue, vagrantArgs: vagrantSsh('true') },
  ];
  return {
    ...common,
    rounds,
    rows: commands.map(({ name }) => row(name, name)),
    async open(subject) {
      const { lab, vagrant } = await subject.once(bothTools);
      // The shared connection may have expired during the other boots.
      await run(lab, paddockTrue);
      return async () => {
        for (const { name, paddockArgs, vagrantArgs } of commands) {
          await subject.time(`paddock.${name}`, () => run(lab, paddockArgs));
          if (vagrant) await subject.time(`vagrant.${name}`, () => run(vagrant, vagrantArgs));
        }
      };
    },
  };
}

function starts(rounds: number): Measurement {
  return {
    ...common,
    rounds,
    rows: [row('stop', 'stop'), row('start of a stopped node', 'start')],
    async open(subject) {
      const { lab, vagrant } = await subject.once(bothTools);
      const finishBoot = 'systemctl is-system-running --wait || :';
      return async () => {
        await subject.time('paddock.stop', () => run(lab, ['stop']));
        await subject.time('paddock.start', () => run(lab, ['start']));
        await lab.guest('meta', finishBoot);
        if (!vagrant) return;
        await subject.time('vagrant.stop', () => run(vagrant, ['halt']));
        await subject.time('vagrant.start', () => run(vagrant, ['up']));
        await run(vagrant, vagrantSsh(finishBoot));
      };
    },
  };
}

function restores(rounds: number): Measurement {
  const restore = ['snapshot', 'restore', 'bench'];
  return {
    ...common,
    rounds,
    rows: [row('snapshot restore, until a command answers', 'restore')],
    async open(subject) {
      const { lab, vagrant } = await subject.once(bothTools);
      await saveWithMarker(lab, 'bench');
      if (vagrant) {
        await run(vagrant, vagrantSsh(createMarker));
        await run(vagrant, ['snapshot', 'save', 'bench']);
        await run(vagrant, vagrantSsh(deleteMarker));
      }
      const timeRestore = (series: string, tool: Runner, flags: string[], answer: string[]) =>
        subject.time(series, async () => {
          await run(tool, [...restore, ...flags]);
          await run(tool, answer);
        });
      return async (round) => {
        await timeRestore('paddock.restore', lab, ['--yes'], paddockTrue);
        await lab.guest('meta', deleteMarker);
        if (!vagrant) return;
        const timeVagrant = () => timeRestore('vagrant.restore', vagrant, ['--no-provision'], vagrantSsh('true'));
        // Vagrant's login after its restore sometimes fails, for an unknown reason. A failed attempt gives no sample.
        await timeVagrant().catch(timeVagrant);
        if (round < rounds - 1) return;
        await run(vagrant, vagrantSsh(deleteMarker));
        await vagrant.close();
      };
    },
  };
}

function row(name: string, series: string): Row {
  return { name: `Vagrant: ${name}`, series: `paddock.${series}`, baseline: `vagrant.${series}` };
}

async function bothTools(subject: Subject): Promise<{ lab: Lab; vagrant?: VagrantPeer }> {
  const lab = await subject.once(bootedNode);
  if (!subject.build.isCurrent) return { lab };
  const vagrant = await bootVagrant(subject, lab);
  await run(vagrant, vagrantSsh(waitUntilIdle));
  return { lab, vagrant };
}

async function bootVagrant(subject: Subject, lab: Lab): Promise<VagrantPeer> {
  const vagrant = await openVagrant(lab);
  subject.defer(vagrant.close);
  // Vagrant's first command sets up its home directory.
  await run(vagrant, ['status']);
  warmMemory(debianWarmMiB);
  await subject.time('vagrant.firstUp', () => run(vagrant, ['up']));
  return vagrant;
}
