import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { openLab } from '../test/lab/open-lab.ts';
import { miniManifest, run } from './labs.ts';

/**
 * Times `find` over 50 directories of 100 files in a mini node: on its root disk, in a share with `cache: true`, and in
 * a default share. The guest drops its caches before each run. Prints the milliseconds of each run as JSON.
 */
const rounds = Number(process.argv[2]);
const [directories, filesEach] = [50, 100];
const places = { disk: '/var/tree', cached: '/cached', uncached: '/uncached' };

/** The guest takes the time, which excludes the SSH login. */
const walk = 'sync; echo 3 >/proc/sys/vm/drop_caches; cat /proc/uptime; find "$0" -type f | wc -l; cat /proc/uptime';

const shares = 'vm_shares: [{ host: cached, guest: /cached, cache: true }, { host: uncached, guest: /uncached }],';
const lab = openLab({ manifest: miniManifest(1).replace('vars: {', `vars: { ${shares}`) });

function createTree(share: string): void {
  for (let index = 0; index < directories; index += 1) {
    const directory = join(lab.folder, share, String(index));
    mkdirSync(directory, { recursive: true });
    for (let file = 0; file < filesEach; file += 1) writeFileSync(join(directory, String(file)), '');
  }
}

async function timeWalk(path: string): Promise<number> {
  const output = await run(lab, ['exec', 'n0', '--', 'sudo', 'sh', '-ec', walk, path]);
  const [started, count, ended] = output.split('\n').map(Number.parseFloat);
  if (count !== directories * filesEach) throw new Error(`find saw ${count} files in ${path}`);
  return (ended - started) * 1000;
}

try {
  for (const share of ['cached', 'uncached']) createTree(share);
  await run(lab, ['up']);
  await run(lab, ['exec', 'n0', '--', 'sudo', 'cp', '-r', places.cached, places.disk]);
  const times: Record<string, number[]> = { disk: [], cached: [], uncached: [] };
  for (let round = 0; round < rounds; round += 1)
    for (const [place, path] of Object.entries(places)) times[place].push(await timeWalk(path));
  process.stdout.write(`${JSON.stringify(times)}\n`);
} finally {
  await lab.close();
}
