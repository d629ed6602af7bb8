// A second project starts from the running node of the first.
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Lab } from '../../test/lab/open-lab.ts';
import { debianManifestWithStep, debianWarmMiB, openDebianLab, rootSkipReason, run, warmMemory } from '../labs.ts';
import type { Options } from '../options.ts';
import type { Measurement, Suite } from '../runner.ts';
import type { Subject } from '../subject.ts';
import { targets } from '../targets.mjs';

const share = '{ host: ., guest: /src, readonly: false, workdir: true, same_path: true, guest_dirs: [node_modules] }';
const manifest = debianManifestWithStep.replace('vm_mem:', `vm_shares: [${share}], vm_mem:`);
const common = {
  groups: ['develop', 'up-from'],
  skipReason: rootSkipReason,
  aloneReason: 'release 0.10 has no --from',
};

export function upFromSuites({ guestRounds }: Options): Suite[] {
  return [[provisionedNode(guestRounds), writtenNode(guestRounds)]];
}

function provisionedNode(rounds: number): Measurement {
  return {
    ...common,
    rounds,
    rows: [
      { name: 'up --from of a provisioned Debian node', series: 'from', baseline: 'start', target: targets.upFrom },
    ],
    open: (subject) => async () => {
      const copy = await timeCopy(subject, 'from');
      await run(copy, ['stop']);
      warmMemory(debianWarmMiB);
      await subject.time('start', () => run(copy, ['start']));
      await run(copy, ['purge', '--yes']);
    },
  };
}

/** Follows `provisionedNode`, which records the baseline and the first pauses. */
function writtenNode(rounds: number): Measurement {
  return {
    ...common,
    rounds,
    rows: [
      { name: 'up --from with 2 GiB written', series: 'largeFrom', baseline: 'from', target: targets.largeUpFrom },
      { name: 'Pause of the source of up --from', series: 'pause', usesMaximum: true, target: targets.sourcePause },
    ],
    async open(subject) {
      const { source } = await subject.once(openProjects);
      const write = 'yes | dd of=/var/tmp/data bs=4M count=512 iflag=fullblock oflag=direct';
      await run(source, ['exec', '--', 'sh', '-c', write]);
      return async () => run(await timeCopy(subject, 'largeFrom'), ['purge', '--yes']);
    },
  };
}

async function timeCopy(subject: Subject, series: string): Promise<Lab> {
  const { source, copy } = await subject.once(openProjects);
  warmMemory(debianWarmMiB);
  await subject.time(series, () => run(copy, ['up', '--from', 'shop']));
  subject.record('pause', await lastPauseMs(source));
  return copy;
}

/** Each of the two steps begins with its monitor command. The second then spends its time on the running guest. */
async function lastPauseMs(source: Lab): Promise<number> {
  const { operations } = await source.json('history');
  const [{ id }] = operations;
  const { steps } = await source.json(['history', 'show', id]);
  const step = (kind: string) => steps.find((each) => each.kind === kind);
  return Date.parse(step('continue_vm').startedAt) - Date.parse(step('pause_vm').startedAt);
}

async function openProjects(subject: Subject): Promise<{ source: Lab; copy: Lab }> {
  const lab = await openDebianLab(subject);
  const [source, copy] = ['shop', 'fix'].map((name) => {
    const cwd = join(lab.folder, name);
    mkdirSync(cwd);
    writeFileSync(join(cwd, 'paddock.yml'), manifest);
    return lab.with({ cwd, env: { PADDOCK_HOME: undefined } });
  });
  await run(source, ['up']);
  await run(source, ['exec', '--', 'systemctl', 'is-system-running', '--wait']);
  return { source, copy };
}
