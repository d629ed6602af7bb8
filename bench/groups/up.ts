// Compares `up` of mini nodes with plain QEMU and ssh. The baseline has prepared disks and only logs in, so the ratios
// include preflight, keys, disks, state commits and guest setup.
import { baselineVm } from '../baseline.ts';
import { miniManifest, miniMemoryMiB, openMiniLab, run, warmMemory } from '../labs.ts';
import type { Options } from '../options.ts';
import type { Measurement, Suite } from '../runner.ts';
import { targets } from '../targets.mjs';

export function upSuites(options: Options): Suite[] {
  const several = options.guests > 1 ? [newNodes(options, options.guests, ['up'])] : [];
  return [[newNodes(options, 1, ['default', 'up'])], several];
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
