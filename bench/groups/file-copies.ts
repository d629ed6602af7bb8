import { randomBytes } from 'node:crypto';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { miniManifest, openMiniLab, run } from '../labs.ts';
import type { Options } from '../options.ts';
import type { Measurement, Suite } from '../runner.ts';

const names = {
  'step.new': 'A step that copies 5,000 new files',
  'step.again': 'A step that replaces 5,000 files',
  'cp.new': 'cp of 5,000 new files',
  'cp.again': 'cp that replaces 5,000 files',
  'file.new': '5 steps that each copy a new file',
  'file.again': '5 steps that each replace a file',
};

export function fileCopySuites(options: Options): Suite[] {
  return [[fileCopies(options)]];
}

/** The tree has 500 directories with ten files of 1,000 bytes each. QEMU's CPU time depends less on the host's load. */
function fileCopies({ guestRounds }: Options): Measurement {
  const manifest = miniManifest(1).replace('vm_disk: 1GiB', 'vm_disk: 8GiB');
  return {
    groups: ['file-copies'],
    rounds: guestRounds,
    skipReason: () => (process.platform === 'linux' ? null : 'it needs Linux'),
    rows: Object.entries(names).flatMap(([series, name]) => [
      { name, series },
      { name: `${name}, CPU time of QEMU`, series: `${series}.cpu` },
    ]),
    async open(subject) {
      const lab = await openMiniLab(subject, { manifest });
      writeTree(join(lab.folder, 'tree'));
      await run(lab, ['up']);
      const [{ pid }] = lab.vms();
      const measure = async (series: string, args: string[], steps: object[] = []) => {
        writeFileSync(lab.manifest, manifest.replace('vars: {', `vars: { vm_provision: ${JSON.stringify(steps)},`));
        await lab.guest('n0', 'sync');
        const beforeMs = cpuTimeMs(pid);
        await subject.time(series, () => run(lab, args));
        subject.record(`${series}.cpu`, cpuTimeMs(pid) - beforeMs);
      };
      // Nothing is deleted between rounds, because ext4 is slow to reuse recently deleted inodes.
      return async (round) => {
        for (const phase of ['new', 'again']) {
          const step = (copy: string, to: string) => ({ name: `${to}-${round}-${phase}`, copy, to: `${to}-${round}` });
          const fileSteps = Array.from({ length: 5 }, (_, index) => step('tree/d0/f0', `file${index}`));
          await measure(`step.${phase}`, ['provision'], [step('tree/', 'step')]);
          await measure(`cp.${phase}`, ['cp', '-r', 'tree/.', `n0:cp-${round}`]);
          await measure(`file.${phase}`, ['provision'], fileSteps);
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

function cpuTimeMs(pid: number): number {
  const fields = readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ').at(-1).split(' ');
  return (Number(fields[11]) + Number(fields[12])) * 10;
}
