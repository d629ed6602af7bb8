// Compares `up` of a mini node with plain QEMU and ssh. The baseline has prepared disks and only logs in, so the ratio
// includes preflight, keys, disks, state commits and guest setup.
import { baselineVm } from '../baseline.ts';
import { miniManifest, miniMemoryMiB, openMiniLab, run, warmMemory } from '../labs.ts';
import type { Options } from '../options.ts';
import type { Measurement, Suite } from '../runner.ts';

export function upSuites(options: Options): Suite[] {
  return [[newNode(options)]];
}

function newNode({ guestRounds }: Options): Measurement {
  const warmMiB = 2 * miniMemoryMiB;
  return {
    groups: ['default', 'up'],
    rounds: guestRounds,
    rows: [{ name: 'First up of a mini node', series: 'up', baseline: 'byHand' }],
    open: (subject) => async () => {
      const lab = await openMiniLab(subject, { manifest: miniManifest(1) });
      warmMemory(warmMiB);
      await subject.time('up', () => run(lab, ['up']));
      if (subject.build.isCurrent) {
        const node = baselineVm(lab, lab.vms()[0]);
        await node.renew();
        warmMemory(warmMiB);
        await subject.time('byHand', () => node.boot().then(node.login));
      }
      await lab.close();
    },
  };
}
