// Commands on running Debian nodes. Every restore rewinds a running node, and the source of a clone keeps running.
import type { Lab } from '../../test/lab/open-lab.ts';
import { baselineVm } from '../baseline.ts';
import type { Row } from '../comparison.ts';
import { answerScript, copyRows, measureCopy, requireCheckpoint } from '../copy.ts';
import {
  bootedNode,
  cachedPair,
  createMarker,
  deleteMarker,
  remainingNode,
  saveWithMarker,
  timeFirstUp,
} from '../debian-labs.ts';
import { debianWarmMiB, run, warmMemory } from '../labs.ts';
import type { Options } from '../options.ts';
import type { Measurement, Suite } from '../runner.ts';
import type { Subject } from '../subject.ts';
import { targets } from '../targets.mjs';
import { repeatedBoots, vagrantMeasurements } from './vagrant.ts';

/** Opens the lab of the single node `meta`. */
type OpenNode = (subject: Subject) => Promise<Lab>;

const rebuildGroups = ['default', 'rebuild-node'];
const baseline = 'firstUp';

/**
 * A boot takes minutes, so the measurements of a single node take over the lab of the rebuild if there is one. The
 * comparison with Vagrant needs the first `up` of each build, and then its nodes serve them instead.
 */
export function debianSuites(options: Options): Suite[] {
  const { groups, guestRounds: rounds } = options;
  const onSingleNode = (openNode: OpenNode) =>
    [shortCommands, restore, clone].map((define) => define(rounds, openNode));
  const boots = [repeatedBoots(options)];
  if (rebuildGroups.some((group) => groups.includes(group)) && !groups.includes('vagrant')) {
    return [[sharedFirstUp(), rebuild(rounds), ...onSingleNode(remainingNode)], boots];
  }
  return [[rebuild(rounds)], [firstUp(), ...vagrantMeasurements(options), ...onSingleNode(bootedNode)], boots];
}

function firstUp(): Measurement {
  return {
    groups: ['default', 'restore', 'clone'],
    rounds: 1,
    rows: [{ name: 'First up of a Debian node', series: baseline }],
    open: (subject) => () => subject.once(bootedNode),
  };
}

function sharedFirstUp(): Measurement {
  return {
    ...firstUp(),
    aloneReason: 'it runs once, as the baseline of both builds',
    open: (subject) => async () => (await timeFirstUp(subject)).close(),
  };
}

function rebuild(rounds: number): Measurement {
  const name = 'recreate --cache of one of two Debian nodes';
  const recreate = ['recreate', 'peer', '--yes'];
  return {
    groups: rebuildGroups,
    rounds,
    rows: [{ name, series: 'rebuild', baseline: 'recreate' }, ...copyRows('rebuild')],
    async open(subject) {
      const lab = await subject.once(cachedPair);
      const checkStep = () => lab.guest('peer', 'test -e built');
      return async (round) => {
        const isLast = round === rounds - 1;
        const copy = { lab, args: [...recreate, '--cache'], node: 'peer', countsWork: isLast };
        warmMemory(debianWarmMiB);
        requireCheckpoint(await measureCopy(subject, 'rebuild', copy));
        await checkStep();
        // The baseline is last, because the counts need a node that descends from the checkpoint.
        if (!isLast || !subject.build.isCurrent) return;
        warmMemory(debianWarmMiB);
        await subject.time('recreate', () => run(lab, recreate).then(checkStep));
      };
    },
  };
}

function shortCommands(rounds: number, openNode: OpenNode): Measurement {
  return {
    groups: ['default', 'exec'],
    rounds: Math.ceil(2.5 * rounds),
    rows: [
      { name: 'Repeated exec', series: 'exec', baseline: 'login' },
      { name: 'up with nothing to do', series: 'noopUp', baseline: 'login' },
    ],
    async open(subject) {
      const lab = await subject.once(openNode);
      const { login } = baselineVm(lab, lab.vms()[0]);
      return async () => {
        await subject.time('noopUp', () => run(lab, ['up']));
        await subject.time('exec', () => run(lab, ['exec', 'meta', '--', 'true']));
        await subject.time('login', login);
      };
    },
  };
}

function restore(rounds: number, openNode: OpenNode): Measurement {
  return {
    groups: ['default', 'restore'],
    rounds,
    rows: [
      { name: 'snapshot restore of a Debian node', series: 'restore', baseline },
      ...copyRows('restore'),
      firstExecRow('restore'),
    ],
    async open(subject) {
      const lab = await subject.once(openNode);
      await saveWithMarker(lab, 'restore');
      const copy = { lab, args: ['snapshot', 'restore', 'restore', '--yes'], node: 'meta' };
      return async (round) => {
        await measureCopy(subject, 'restore', { ...copy, countsWork: round === rounds - 1 });
        await checkAndRepeat(subject, 'restore', lab);
      };
    },
  };
}

/** The first clone of a snapshot also freezes its disk, so each round has a new snapshot. */
function clone(rounds: number, openNode: OpenNode): Measurement {
  return {
    groups: ['default', 'clone'],
    rounds,
    rows: [{ name: 'clone of a Debian node', series: 'clone', baseline }, ...copyRows('clone'), firstExecRow('clone')],
    async open(subject) {
      const lab = await subject.once(openNode);
      const target = lab.named('copy');
      const args = ['clone', 'copy', '--snapshot', 'source'];
      await lab.guest('meta', createMarker);
      return async (round) => {
        if (round > 0) await run(lab, ['snapshot', 'delete', 'source', '--yes']);
        await run(lab, ['snapshot', 'save', 'source']);
        warmMemory(debianWarmMiB);
        await measureCopy(subject, 'clone', { lab, args, node: 'meta', target, countsWork: round === rounds - 1 });
        await checkAndRepeat(subject, 'clone', target);
        await run(target, ['purge', '--yes']);
      };
    },
  };
}

/** Checks that the memory was loaded, and times the answering command again. */
async function checkAndRepeat(subject: Subject, series: string, lab: Lab): Promise<void> {
  await lab.guest('meta', deleteMarker);
  await subject.time(`${series}.repeated`, () => lab.guest('meta', answerScript));
}

function firstExecRow(series: string): Row {
  const name = `First exec after a ${series}`;
  return { name, series: `${series}.answer`, baseline: `${series}.repeated`, target: targets.firstExec };
}
