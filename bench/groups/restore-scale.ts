// Snapshots of a large lab of mini nodes.
import type { Lab } from '../../test/lab/open-lab.ts';
import { watchQemuEvents } from '../../test/lab/qemu/watched-qemu.ts';
import { miniManifest, openMiniLab, run, whileRunning } from '../labs.ts';
import type { Options } from '../options.ts';
import type { Measurement, Suite } from '../runner.ts';
import type { Subject } from '../subject.ts';
import { targets } from '../targets.mjs';

const largeSize = 20;
const smallLab = (subject: Subject) => openSavedLab(subject, 2);
const largeLab = (subject: Subject) => openSavedLab(subject, largeSize);

export function restoreScaleSuites(options: Options): Suite[] {
  return [[restore(options), simultaneity(options)]];
}

/** A restore is timed until it exits, which includes a login to every node. */
function restore({ guestRounds }: Options): Measurement {
  return {
    groups: ['restore-scale'],
    rounds: guestRounds,
    rows: [
      {
        name: `snapshot restore of ${largeSize} nodes`,
        series: 'large',
        baseline: 'small',
        target: targets.restoreScale,
      },
    ],
    async open(subject) {
      const labs = { small: await subject.once(smallLab), large: await subject.once(largeLab) };
      return async () => {
        for (const [series, lab] of Object.entries(labs)) {
          await whileRunning(lab, () => subject.time(series, () => run(lab, ['snapshot', 'restore', 'base', '--yes'])));
        }
      };
    },
  };
}

/** Measures how far apart QEMU's STOP and RESUME events are. The wrapper that reports them would slow a timed restore. */
function simultaneity({ guestRounds }: Options): Measurement {
  const common = { target: targets.spread, usesMaximum: true };
  return {
    groups: ['restore-scale'],
    rounds: guestRounds,
    rows: [
      { name: `First to last of ${largeSize} guests to pause`, series: 'STOP', ...common },
      { name: `First to last of ${largeSize} guests to continue`, series: 'RESUME', ...common },
    ],
    async open(subject) {
      const lab = await subject.once(largeLab);
      const { path, events } = await watchQemuEvents(lab);
      const recordEvents = async (line: string, name: string) => {
        events.length = 0;
        await run(lab.with({ env: { PATH: path } }), line.split(' '));
        const times = events.filter((event) => event.name === name).map(({ atMs }) => atMs);
        if (times.length !== largeSize) throw new Error(`${largeSize} VMs sent ${times.length} ${name} events`);
        subject.record(name, Math.max(...times) - Math.min(...times));
      };
      return (round) =>
        whileRunning(lab, async () => {
          await recordEvents('snapshot restore base --yes --no-wait', 'RESUME');
          await recordEvents(`snapshot save s${round} --disk-only`, 'STOP');
        });
    },
  };
}

async function openSavedLab(subject: Subject, size: number): Promise<Lab> {
  const lab = await openMiniLab(subject, { manifest: miniManifest(size) });
  await run(lab, ['up']);
  await whileRunning(lab, () => run(lab, ['snapshot', 'save', 'base']));
  return lab;
}
