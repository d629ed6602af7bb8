// Kills the commands that inject and heal faults, and the commands that meet a fault.
import { expect, test } from 'vitest';
import { faultsInEffect, involves, isVmFault, listedFaults, subjectOf } from '../fakes/fault-labels.ts';
import { modelCli } from '../unit/cli/model-cli.ts';
import { cloneLab } from './model/clone-lab.ts';
import { cliOn, killedClis } from './model/killed-clis.ts';

const manifest = `all:
  vars: { vm_image: local-mini, vm_disks: [] }
  hosts:
    10.10.10.10: { nodename: a }
    10.10.10.11: { nodename: b, vm_disks: [{ path: /data, size: 1GiB, persistent: true }, { name: osd, fs: none, size: 1GiB }] }
    10.10.10.12: { nodename: c }
`;
const networkFaults = [
  'network partition b --link-down',
  'network partition a --from b',
  'network partition c --from a b --one-way',
  'network delay b 5ms',
];
const vmFaults = [
  'fault disk b /data --stall',
  'fault disk b osd --errors',
  'fault disk a / --iops 20',
  'fault pause b c',
];
const allFaults = [...networkFaults, ...vmFaults];

async function check(cli, line, point = '') {
  const { exit, answer } = await cli.run(line);
  expect(exit, `${point}: ${line}: ${answer.message}`).toBe(0);
  return answer;
}

async function labAfter(lines) {
  const cli = modelCli();
  cli.manifests.set('paddock.yml', manifest);
  for (const line of ['up', 'snapshot save clean', ...lines]) await check(cli, line);
  return cli;
}

const copyOf = (cli) => cliOn(cloneLab(cli, 9), cli);
const listed = async (cli) => listedFaults((await cli.run('status')).answer);
const inEffect = (cli) => faultsInEffect(cli.host.vms.values());

test.each([
  ...allFaults.map((line) => [line, []]),
  ['network partition b', networkFaults],
  ['network partition c --from a', networkFaults],
  ['network delay b 0ms', networkFaults],
  ['network heal', networkFaults],
  ['fault disk b /data --errors', allFaults],
  ['fault heal b', allFaults],
  ['fault heal', allFaults],
])('a killed `%s` leaves no unlisted fault, and can be healed or repeated', async (line, before) => {
  const begun = await labAfter(before);
  const finished = copyOf(begun);
  await check(finished, line);
  const expected = await listed(finished);
  expect(expected).not.toEqual(await listed(begun));
  const untouched = inEffect(begun).filter((label) => expected.includes(label));

  for await (const { cli, point } of killedClis(begun, line, { stride: 3, minPoints: 6 })) {
    expect((await listed(cli)).map(subjectOf), point).toEqual(expect.arrayContaining(inEffect(cli).map(subjectOf)));
    expect(inEffect(cli), point).toEqual(expect.arrayContaining(untouched));

    const repeated = copyOf(cli);
    await check(repeated, line, point);
    expect([await listed(repeated), inEffect(repeated)], point).toEqual([expected, expected]);

    await check(cli, 'fault heal', point);
    expect([await listed(cli), inEffect(cli)], point).toEqual([[], []]);
    expect(JSON.stringify(cli.state()), point).not.toMatch(/vmFaults|networkFaults/u);
  }
});

test.each([
  ['restart b', networkFaults],
  ['recreate b --yes', networkFaults],
  ['suspend b', networkFaults],
  ['resume b', [...networkFaults, 'suspend b']],
  ['start b', [...allFaults, 'stop b --force']],
  ['stop b --force', allFaults],
  ['snapshot restore clean b --yes', allFaults],
  ['destroy b --yes', allFaults],
])('a killed `%s` keeps the faults that outlast it, and they can be healed', async (line, before) => {
  const begun = await labAfter(before);
  const destroys = line.startsWith('destroy');
  const original = await listed(begun);
  const lasting = original.filter((label) => !involves(label, 'b') || !(destroys || isVmFault(label)));

  for await (const { cli, point } of killedClis(begun, line, { stride: 23, minPoints: 6 })) {
    const recorded = await listed(cli);
    expect(recorded, point).toEqual(expect.arrayContaining(lasting));
    const isFault = (label) => {
      // The command itself pauses a VM that it launches or saves, and a cut from a destroyed node drops nothing.
      if (label === 'b vm: pause') return original.includes(label) && pidOfB(cli) === pidOfB(begun);
      return !involves(label, 'b') || pidOfB(cli) !== undefined;
    };
    expect(recorded, point).toEqual(expect.arrayContaining(inEffect(cli).filter(isFault)));

    const healed = copyOf(cli);
    await check(healed, 'fault heal', point);
    expect([await listed(healed), inEffect(healed).filter(isFault)], point).toEqual([[], []]);

    for (const [each, expected] of [
      [healed, []],
      [cli, lasting],
    ]) {
      await check(each, line, point);
      if (!destroys) await check(each, 'start b', point);
      expect([await listed(each), inEffect(each)], point).toEqual([expected, expected]);
    }
  }
});

function pidOfB({ host }) {
  return [...host.vms.values()].find(({ config }) => config.name === 'b')?.identity.pid;
}
