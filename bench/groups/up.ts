// Compares `up` of mini nodes with plain QEMU and ssh. The baseline has prepared disks and only logs in, so the ratios
// include preflight, keys, disks, state commits and guest setup.
import { baselineVm } from '../baseline.ts';
import { miniManifest, miniMemoryMiB, openMiniLab, run, warmMemory } from '../labs.ts';
import type { Options } from '../options.ts';
import type { Measurement, Suite } from '../runner.ts';
import { targets } from '../targets.mjs';

export function upSuites(options: Options): Suite[] {
  const several = options.guests > 1 ? [newNodes(options, options.guests, ['up'])] : [];
  return [[newNodes(options, 1, ['default', 'up'])], several, [runningNodes(options)]];
}

function newNodes({ guestRounds }: Options, count: number, groups: string[]): Measurement {
  const name = count === 1 ? 'First up of a mini node' : `First up of ${count} mini nodes`;
  const warmMiB = (count + 1) * miniMemoryMiB;
  return {
    groups,
    rounds: guestRounds,
    rows: [{ name, series: 'up', baseline: 'byHand', target: targets.up }],
    open: (subject) => async () => {
      const lab = await openMiniLab(subject, { manifest: miniManifest(count) });
      warmMemory(warmMiB);
      await subject.time('up', () => run(lab, ['up']));
      if (subject.build.isCurrent) {
        const nodes = lab.vms().map((vm) => baselineVm(lab, vm));
        for (const node of nodes) await node.renew();
        warmMemory(warmMiB);
        await subject.time('byHand', () => Promise.all(nodes.map((node) => node.boot().then(node.login))));
      }
      await lab.close();
    },
  };
}

function runningNodes({ guests, guestRounds }: Options): Measurement {
  return {
    groups: ['noop-up'],
    rounds: 5 * guestRounds,
    rows: [{ name: `up of ${guests} running mini nodes`, series: 'up', baseline: 'logins', target: targets.noopUp }],
    async open(subject) {
      const lab = await openMiniLab(subject, { manifest: miniManifest(guests) });
      await run(lab, ['up']);
      const nodes = lab.vms().map((vm) => baselineVm(lab, vm));
      return async () => {
        await subject.time('up', () => run(lab, ['up']));
        await subject.time('logins', () => Promise.all(nodes.map((node) => node.login())));
      };
    },
  };
}
