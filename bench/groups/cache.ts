// Whole labs from the template cache. Each build runs each long baseline once.
import { spawnSync } from 'node:child_process';
import { readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { openMoleculeExample } from '../../test/lab/provision/molecule.ts';
import type { Lab } from '../../test/lab/open-lab.ts';
import { openExampleLab } from '../../test/lab/packages/example-lab.ts';
import { phaseRows, requireCheckpoint, runInPhases } from '../copy.ts';
import { debianWarmMiB, run, runUp, warmMemory } from '../labs.ts';
import type { Options } from '../options.ts';
import type { Measurement, Suite } from '../runner.ts';
import type { Subject } from '../subject.ts';

const postgresWarmMiB = 2560;
const baseline = 'firstUp';
const purge = (lab: Lab) => run(lab, ['purge', '--yes']);

export function cacheSuites(options: Options): Suite[] {
  return [[cachedPostgres(options), editedPostgres(options)], [molecule(options)]];
}

function cachedPostgres({ guestRounds }: Options): Measurement {
  return {
    groups: ['cache'],
    rounds: guestRounds,
    rows: [
      { name: 'First up --cache of examples/postgres', series: 'miss', baseline },
      { name: 'size of its checkpoints', series: 'checkpoints', unit: 'MiB', isDetail: true },
      { name: 'up --cache of examples/postgres from its template', series: 'hit', baseline },
    ],
    async open(subject) {
      const lab = await subject.once(postgresLab);
      const timeUp = async (result?: 'miss' | 'hit') => {
        warmMemory(postgresWarmMiB);
        await subject.time(result ?? baseline, () => runUp(lab, result));
        await purge(lab);
      };
      await timeUp();
      await timeUp('miss');
      const { templates } = await lab.json('image list');
      const checkpointBytes = templates.reduce((sum, { checkpoint, bytes }) => sum + (checkpoint ? bytes : 0), 0);
      subject.record('checkpoints', checkpointBytes / 2 ** 20);
      return () => timeUp('hit');
    },
  };
}

/** Each round makes a new edit of the last step. */
function editedPostgres({ guestRounds }: Options): Measurement {
  const name = 'recreate --cache --delete-persistent of examples/postgres after an edit';
  const args = ['recreate', '--delete-persistent', '--cache', '--yes'];
  return {
    groups: ['cache'],
    rounds: guestRounds,
    rows: [{ name, series: 'edited.exit', baseline }, ...phaseRows('edited')],
    async open(subject) {
      const lab = await subject.once(postgresLab);
      const manifest = readFileSync(lab.manifest, 'utf8');
      await runUp(lab, 'hit');
      return async (round) => {
        writeFileSync(lab.manifest, manifest.replace('grep -q', `grep -qm${round + 1}`));
        warmMemory(postgresWarmMiB);
        requireCheckpoint(await runInPhases(subject, 'edited', lab, args));
      };
    },
  };
}

async function postgresLab(subject: Subject): Promise<Lab> {
  const { lab } = await openExampleLab('postgres', ['postgresql']);
  subject.defer(() => lab.close());
  return lab.with({ script: subject.build.program, env: { DB_PASSWORD: 'bench' } });
}

/** The baseline is the first `molecule create`, which boots the node and saves its template. */
function molecule({ guestRounds }: Options): Measurement {
  return {
    groups: ['molecule'],
    rounds: guestRounds,
    skipReason: () => (spawnSync('micromamba', ['--version']).status === 0 ? null : 'it needs micromamba'),
    rows: [{ name: 'molecule create after destroy', series: 'cached', baseline }],
    async open(subject) {
      const example = openMoleculeExample();
      subject.defer(example.close);
      for (const name of ['paddock', 'paddock-inventory']) {
        const link = join(example.lab.folder, 'bin', name);
        rmSync(link);
        symlinkSync(join(subject.build.root, 'dist', `${name}.cjs`), link);
      }
      const timeCreation = async (series: string) => {
        warmMemory(debianWarmMiB);
        await subject.time(series, () => example.run(['molecule', 'create']));
        await example.run(['molecule', 'destroy']);
      };
      // Python compiles its modules on their first use, which would inflate the baseline.
      await example.run(['molecule', 'destroy']);
      await timeCreation(baseline);
      return () => timeCreation('cached');
    },
  };
}
