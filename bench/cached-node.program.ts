import { mkdtempSync, rmSync } from 'node:fs';
import { prepareDebianImage } from '../test/lab/debian-image.ts';
import { copyImages } from '../test/lab/mini-image.ts';
import { openLab } from '../test/lab/open-lab.ts';
import { timed } from './baseline.ts';
import { debianManifest, run, runUp, warmMemory } from './labs.ts';

/**
 * Measures the `node-cache` and `purge` groups on one Debian node with a trivial step. The argument is the number of
 * rounds. A round starts the node from its template twice, once for each way to remove it. Prints the times as JSON.
 * The baseline is one `up` without the cache, which includes the wait for cloud-init.
 */
const rounds = Number(process.argv[2]);
const warmMiB = 1536;
const manifest = debianManifest.replace('vars: {', 'vars: { vm_provision: [{ name: trivial, run: touch built }],');

const cache = mkdtempSync('/tmp/paddock-cache-');
copyImages(prepareDebianImage(), cache, 'local-debian');
const lab = openLab({ manifest, cache, isolateNetwork: true });
const purge = () => run(lab, ['purge', '--yes']);

function timeHit(): Promise<number> {
  warmMemory(warmMiB);
  return timed(async () => {
    await runUp(lab, 'hit');
    await run(lab, ['exec', 'meta', '--', 'test', '-e', 'built']);
  });
}

try {
  warmMemory(warmMiB);
  const firstUp = await timed(() => runUp(lab));
  await purge();
  await runUp(lab, 'miss');
  await purge();
  const times = { firstUp, warm: [] as number[], purge: [] as number[], stopAndPurge: [] as number[] };
  for (let round = 0; round < rounds; round += 1) {
    times.warm.push(await timeHit());
    times.purge.push(await timed(purge));
    times.warm.push(await timeHit());
    times.stopAndPurge.push(await timed(() => run(lab, ['stop']).then(purge)));
  }
  process.stdout.write(`${JSON.stringify(times)}\n`);
} finally {
  await lab.close(() => rmSync(cache, { recursive: true, force: true }));
}
