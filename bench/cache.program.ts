import { openExampleLab } from '../test/lab/packages/example-lab.ts';
import { timed } from './baseline.ts';
import { type Runner, run, warmMemory } from './labs.ts';

/**
 * Times the first `up` of examples/postgres, the `up --cache` that saves it, and `up --cache` from that template. The
 * argument is the number of warm rounds. Prints the times as JSON.
 */
const rounds = Number(process.argv[2]);
const warmMiB = 2560;

const { lab } = await openExampleLab('postgres', ['postgresql']);
const runner: Runner = { run: (args, options) => lab.run(args, { ...options, env: { DB_PASSWORD: 'bench' } }) };

/** Times `up` of the empty lab, and purges the lab. `result` is the expected use of the cache. */
async function timeUp(result?: 'miss' | 'hit'): Promise<number> {
  warmMemory(warmMiB);
  const elapsedMs = await timed(async () => {
    const { cache } = JSON.parse(await run(runner, ['up', '--json', ...(result === undefined ? [] : ['--cache'])]));
    if (cache?.result !== result) throw new Error(`expected a cache ${result}, but got ${JSON.stringify(cache)}`);
  });
  await run(runner, ['purge', '--yes']);
  return elapsedMs;
}

try {
  const times = { firstUp: await timeUp(), cold: await timeUp('miss'), warm: [] as number[] };
  for (let round = 0; round < rounds; round += 1) times.warm.push(await timeUp('hit'));
  process.stdout.write(`${JSON.stringify(times)}\n`);
} finally {
  await lab.close();
}
