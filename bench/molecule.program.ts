import { openMoleculeExample } from '../test/lab/molecule.ts';
import { timed } from './baseline.ts';
import { warmMemory } from './labs.ts';

/**
 * Measures the `molecule` group on examples/molecule. The argument is the number of rounds. Prints the times as JSON.
 * The baseline is the first `molecule create`, which boots the node and saves its template. Each round also runs the
 * scenario's `up` directly, which shows how much of the time is Molecule's.
 */
const rounds = Number(process.argv[2]);
const warmMiB = 1536;
const { run, close } = openMoleculeExample();

async function timeCreation(create: readonly string[], destroy: readonly string[]): Promise<number> {
  warmMemory(warmMiB);
  const durationMs = await timed(() => run(create));
  await run(destroy);
  return durationMs;
}

const timeMolecule = () => timeCreation(['molecule', 'create'], ['molecule', 'destroy']);
const timePaddock = () =>
  timeCreation(['paddock', 'up', '-f', 'molecule/default/paddock.yml'], ['paddock', 'purge', '--yes']);

try {
  // Python compiles its modules on their first use, which would inflate the baseline.
  await run(['molecule', 'destroy']);
  const times = { first: await timeMolecule(), cached: [] as number[], paddockAlone: [] as number[] };
  for (let round = 0; round < rounds; round += 1) {
    times.cached.push(await timeMolecule());
    times.paddockAlone.push(await timePaddock());
  }
  process.stdout.write(`${JSON.stringify(times)}\n`);
} finally {
  await close();
}
