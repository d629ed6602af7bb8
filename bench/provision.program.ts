import { writeFileSync } from 'node:fs';
import { openLab } from '../test/lab/open-lab.ts';
import { baselineVm, timed } from './baseline.ts';
import { miniManifest, run } from './labs.ts';

/**
 * Times ten short steps against the same commands over a new SSH login each, and `up` with ten finished steps against
 * `up` without steps. The arguments are the number of mini nodes and the number of rounds. Prints the times as JSON.
 * Both sides run a step on all nodes at once. A step costs one SSH session, two syncs and about ten programs in the guest,
 * which on a mini guest is about as much as a new login.
 */
const count = Number(process.argv[2]);
const rounds = Number(process.argv[3]);
const stepCount = 10;
const noopsPerRound = 5;

const times = { steps: [] as number[], logins: [] as number[], finished: [] as number[], noSteps: [] as number[] };
const plain = miniManifest(count);
const lab = openLab({ manifest: plain });

function withSteps(commands: readonly string[]): string {
  const steps = commands.map((command) => ({ name: command, run: command }));
  return plain.replace('vars: {', `vars: { vm_provision: ${JSON.stringify(steps)},`);
}

function timeCommand(command: string, manifest: string): Promise<number> {
  writeFileSync(lab.manifest, manifest);
  return timed(() => run(lab, [command]));
}

/** The first `up` records the change of the manifest. */
async function timeSecondUp(manifest: string): Promise<number> {
  await timeCommand('up', manifest);
  return timeCommand('up', manifest);
}

try {
  await run(lab, ['up']);
  const nodes = lab.vms().map((vm) => baselineVm(lab, vm));
  const runByHand = async (commands: readonly string[]): Promise<void> => {
    for (const command of commands) await Promise.all(nodes.map((node) => node.run(['bash', '-ec', command])));
  };
  for (let round = 0; round < rounds; round += 1) {
    const commands = Array.from({ length: stepCount }, (_, index) => `echo ${round} ${index} >>steps`);
    times.steps.push(await timeCommand('provision', withSteps(commands)));
    times.logins.push(await timed(() => runByHand(commands)));
    for (let each = 0; each < noopsPerRound; each += 1) {
      times.finished.push(await timeSecondUp(withSteps(commands)));
      times.noSteps.push(await timeSecondUp(plain));
    }
  }
} finally {
  await lab.close();
}
process.stdout.write(`${JSON.stringify(times)}\n`);
