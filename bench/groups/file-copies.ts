import { randomBytes } from 'node:crypto';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { miniManifest, openMiniLab, run } from '../labs.ts';
import type { Options } from '../options.ts';
import type { Measurement, Suite } from '../runner.ts';

const names = {
  'step.new': 'A step that copies 5,000 new files',
  'step.again': 'A step that replaces 5,000 files',
  'cp.new': 'cp of 5,000 new files',
  'cp.again': 'cp that replaces 5,000 files',
};

export function fileCopySuites(options: Options): Suite[] {
  return [[fileCopies(options)]];
}

/** The tree has 500 directories with ten files of 1,000 bytes each. */
function fileCopies({ guestRounds }: Options): Measurement {
  const manifest = miniManifest(1).replace('vm_disk: 1GiB', 'vm_disk: 8GiB');
  return {
    groups: ['file-copies'],
    rounds: guestRounds,
    rows: Object.entries(names).map(([series, name]) => ({ name, series })),
    async open(subject) {
      const lab = await openMiniLab(subject, { manifest });
      writeTree(join(lab.folder, 'tree'));
      await run(lab, ['up']);
      const measure = async (series: string, args: string[], steps: object[] = []) => {
        writeFileSync(lab.manifest, manifest.replace('vars: {', `vars: { vm_provision: ${JSON.stringify(steps)},`));
        await lab.guest('n0', 'sync');
        await subject.time(series, () => run(lab, args));
      };
      // Nothing is deleted between rounds, because ext4 is slow to reuse recently deleted inodes.
      return async (round) => {
        const step = { name: `copy-${round}`, copy: 'tree/', to: `step-${round}` };
        for (const phase of ['new', 'again']) {
          // Without --step, a finished step would not run again.
          await measure(`step.${phase}`, ['provision', '--step', step.name], [step]);
          await measure(`cp.${phase}`, ['cp', '-r', 'tree/.', `n0:cp-${round}`]);
        }
      };
    },
  };
}

function writeTree(root: string): void {
  for (let directory = 0; directory < 500; directory += 1) {
    mkdirSync(join(root, `d${directory}`), { recursive: true });
    for (let file = 0; file < 10; file += 1) writeFileSync(join(root, `d${directory}/f${file}`), randomBytes(1000));
  }
}
