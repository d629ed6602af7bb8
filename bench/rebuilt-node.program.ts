import { mkdtempSync, rmSync } from 'node:fs';
import { prepareDebianImage } from '../test/lab/debian-image.ts';
import { copyImages } from '../test/lab/mini-image.ts';
import { openLab } from '../test/lab/open-lab.ts';
import { timed } from './baseline.ts';
import { run, runUp, warmMemory } from './labs.ts';
import { measuredBuild, type PhaseTimes, runRebuild } from './rebuild.ts';

/**
 * Times `recreate` of one of two Debian nodes with a trivial step, with and without the cache. The argument is the
 * number of rounds with the cache. Prints the times and the phases of each rebuild as JSON.
 */
const rounds = Number(process.argv[2]);
const warmMiB = 1536;
const manifest = JSON.stringify({
  all: {
    vars: {
      vm_image: 'local-debian',
      vm_cpu: 1,
      vm_mem: '1GiB',
      vm_disks: [],
      vm_provision: [{ name: 'trivial', run: 'touch built' }],
    },
    hosts: { '10.10.10.10': { nodename: 'meta' }, '10.10.10.11': { nodename: 'peer' } },
  },
});

const cache = mkdtempSync('/tmp/paddock-cache-');
copyImages(prepareDebianImage(), cache, 'local-debian');
const lab = openLab({ manifest, cache, isolateNetwork: true }).with(measuredBuild);

function timeUntilAnswer(recreate: () => Promise<unknown>): Promise<number> {
  warmMemory(warmMiB);
  return timed(async () => {
    await recreate();
    await run(lab, ['exec', 'peer', '--', 'test', '-e', 'built']);
  });
}

try {
  await runUp(lab, 'miss');
  const booted = await timeUntilAnswer(() => run(lab, ['recreate', 'peer', '--yes']));
  const cached: number[] = [];
  const phases: PhaseTimes[] = [];
  for (let round = 0; round < rounds; round += 1)
    cached.push(await timeUntilAnswer(async () => phases.push(await runRebuild(lab, ['peer']))));
  process.stdout.write(`${JSON.stringify({ booted, cached, phases })}\n`);
} finally {
  await lab.close(() => rmSync(cache, { recursive: true, force: true }));
}
