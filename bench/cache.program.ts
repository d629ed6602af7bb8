import { readFileSync, writeFileSync } from 'node:fs';
import { openExampleLab } from '../test/lab/packages/example-lab.ts';
import { timed } from './baseline.ts';
import { run, runUp, warmMemory } from './labs.ts';
import { measuredBuild, type PhaseTimes, runRebuild } from './rebuild.ts';

/**
 * Times the first `up` of examples/postgres, the `up --cache` that saves it, `up --cache` from that template, and
 * `recreate --cache` after an edit of the last step. The argument is the number of warm and edited rounds. Prints the times
 * and the size of the first build's checkpoints as JSON. The lab is purged after each warm round, and each edit is new. The
 * result also has the phases of each rebuild.
 */
const rounds = Number(process.argv[2]);
const warmMiB = 2560;

const { lab } = await openExampleLab('postgres', ['postgresql']);
const runner = lab.with({ ...measuredBuild, env: { DB_PASSWORD: 'bench' } });

/** Times `up` of the empty lab, and purges the lab. `result` is the expected use of the cache. */
async function timeUp(result?: 'miss' | 'hit' | 'prefix'): Promise<number> {
  warmMemory(warmMiB);
  const elapsedMs = await timed(() => runUp(runner, result));
  await run(runner, ['purge', '--yes']);
  return elapsedMs;
}

try {
  const times = { firstUp: await timeUp(), cold: await timeUp('miss'), warm: [] as number[], edited: [] as number[] };
  const { templates } = JSON.parse(await run(runner, ['image', 'list', '--json']));
  const checkpointBytes = templates.reduce((sum, { checkpoint, bytes }) => sum + (checkpoint ? bytes : 0), 0);
  for (let round = 0; round < rounds; round += 1) times.warm.push(await timeUp('hit'));
  const manifest = readFileSync(lab.manifest, 'utf8');
  await runUp(runner, 'hit');
  const phases: PhaseTimes[] = [];
  for (let round = 1; round <= rounds; round += 1) {
    writeFileSync(lab.manifest, manifest.replace('grep -q', `grep -qm${round}`));
    warmMemory(warmMiB);
    times.edited.push(await timed(async () => phases.push(await runRebuild(runner, ['--delete-persistent']))));
  }
  process.stdout.write(`${JSON.stringify({ ...times, phases, checkpointBytes })}\n`);
} finally {
  await lab.close();
}
