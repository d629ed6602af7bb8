// Times `find` in a mini node: on its root disk, in a share with `cache: true`, and in a default share.
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Lab } from '../../test/lab/open-lab.ts';
import { miniManifest, openMiniLab, run } from '../labs.ts';
import type { Options } from '../options.ts';
import type { Measurement, Suite } from '../runner.ts';
import { targets } from '../targets.mjs';
import { checkoutSuite } from './share-checkout.ts';

const [directories, filesEach] = [50, 100];
const places = { disk: '/var/tree', cached: '/cached', uncached: '/uncached' };
const shares = 'vm_shares: [{ host: cached, guest: /cached, cache: true }, { host: uncached, guest: /uncached }],';
/** The guest takes the time, which excludes the SSH login. */
const walk = 'sync; echo 3 >/proc/sys/vm/drop_caches; cat /proc/uptime; find "$0" -type f | wc -l; cat /proc/uptime';

export function shareSuites(options: Options): Suite[] {
  const find: Measurement = {
    groups: ['share'],
    rounds: options.guestRounds,
    rows: [
      { name: 'find in a share with cache: true', series: 'cached', baseline: 'disk', target: targets.cachedShare },
      { name: 'find in a default share', series: 'uncached', baseline: 'disk' },
    ],
    async open(subject) {
      const lab = await openMiniLab(subject, { manifest: miniManifest(1).replace('vars: {', `vars: { ${shares}`) });
      for (const share of ['cached', 'uncached']) createTree(join(lab.folder, share));
      await run(lab, ['up']);
      await run(lab, ['exec', 'n0', '--', 'sudo', 'cp', '-r', places.cached, places.disk]);
      return async () => {
        for (const [place, path] of Object.entries(places)) subject.record(place, await timeWalk(lab, path));
      };
    },
  };
  return [[find], checkoutSuite(options)];
}

function createTree(root: string): void {
  for (let index = 0; index < directories; index += 1) {
    const directory = join(root, String(index));
    mkdirSync(directory, { recursive: true });
    for (let file = 0; file < filesEach; file += 1) writeFileSync(join(directory, String(file)), '');
  }
}

async function timeWalk(lab: Lab, path: string): Promise<number> {
  const output = await run(lab, ['exec', 'n0', '--', 'sudo', 'sh', '-ec', walk, path]);
  const [started, count, ended] = output.split('\n').map(Number.parseFloat);
  if (count !== directories * filesEach) throw new Error(`find saw ${count} files in ${path}`);
  return (ended - started) * 1000;
}
