import { writeFileSync } from 'node:fs';
import { baselineVm } from '../baseline.ts';
import { miniManifest, openMiniLab, run } from '../labs.ts';
import type { Options } from '../options.ts';
import type { Measurement, Suite } from '../runner.ts';
import { targets } from '../targets.mjs';

export function provisionSuites(options: Options): Suite[] {
  return [[steps(options)]];
}

/** Compares ten steps with the same commands over a new SSH login each. Both sides run a step on all nodes at once. */
function steps({ guests, guestRounds }: Options): Measurement {
  const plain = miniManifest(guests);
  return {
    groups: ['provision'],
    rounds: guestRounds,
    rows: [
      { name: `10 short steps on ${guests} nodes`, series: 'steps', baseline: 'logins', target: targets.steps },
      { name: 'up with 10 finished steps', series: 'finished', baseline: 'noSteps', target: targets.finishedSteps },
    ],
    async open(subject) {
      const lab = await openMiniLab(subject, { manifest: plain });
      await run(lab, ['up']);
      const nodes = lab.vms().map((vm) => baselineVm(lab, vm));
      /** The first `up` records the change of the manifest. */
      const timeSecondUp = async (series: string) => {
        await run(lab, ['up']);
        await subject.time(series, () => run(lab, ['up']));
      };
      return async (round) => {
        const commands = Array.from({ length: 10 }, (_, index) => `echo ${round} ${index} >>steps`);
        const list = JSON.stringify(commands.map((command) => ({ name: command, run: command })));
        writeFileSync(lab.manifest, plain.replace('vars: {', `vars: { vm_provision: ${list},`));
        await subject.time('steps', () => run(lab, ['provision']));
        await subject.time('logins', async () => {
          for (const command of commands) await Promise.all(nodes.map((node) => node.run(['bash', '-ec', command])));
        });
        await timeSecondUp('finished');
        writeFileSync(lab.manifest, plain);
        await timeSecondUp('noSteps');
      };
    },
  };
}
