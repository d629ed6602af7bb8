// Kills the network's fault commands in a real process, with the real switch and the fake QEMU.
import { readFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { linkFaults, listedFaults, subjectOf } from '../fakes/fault-labels.ts';
import { callService } from '../lab/processes/lab-service.ts';
import { plainNodes } from '../unit/engine/lab.ts';
import { sampleRows } from '../setup/tiers.ts';
import { buildCrashCli } from './crash-build.ts';
import { type FakeLab, openFakeLab } from './fake-lab.ts';

const linkDown = 'network partition meta --link-down';
const cut = 'network partition meta --from node-1';
let fakeLab: FakeLab;

beforeAll(async () => {
  fakeLab = await openFakeLab(plainNodes(2).replace('local-mini', 'local-empty'), (await buildCrashCli()).path);
  await fakeLab.lab.check('up', fakeLab);
});
afterAll(() => fakeLab.close());

/** The subjects of the faults. Each carrier comes from the VM, because the switch only has a record of it. */
async function observe() {
  const status = await fakeLab.lab.json('status', fakeLab);
  const control = readFileSync(`/proc/${status.network.switch.pid}/cmdline`, 'utf8').split('\0').at(-2);
  const { ports } = (await callService(control, 'inspect')).network;
  const changes = fakeLab.fake.journal().filter(({ event }) => event === 'link');
  const inEffect = ports.flatMap((port) => {
    const isDown = changes.findLast(({ name }) => name === port.node)?.up === false;
    return linkFaults(port.node, { ...port, carrier: isDown ? 'down' : undefined });
  });
  return { listed: listedFaults(status).map(subjectOf), inEffect: inEffect.map(subjectOf).sort() };
}

const kills = [
  { PADDOCK_CRASH_AT: 'before labSwitch.connect' },
  ...[2, 5, 10, 20, 40].map((ms) => ({
    PADDOCK_CRASH_AT: 'before labSwitch.connect',
    PADDOCK_CRASH_AFTER_MS: `${ms}`,
  })),
  { PADDOCK_CRASH_AT: 'after labSwitch.connect' },
];
const cases = [
  ['fault heal', [linkDown, cut]],
  [linkDown, [cut]],
  [cut, [linkDown]],
].flatMap(([line, before]) => kills.map((kill) => [line, kill, before]));

test.each(sampleRows(cases.length, cases))(
  '`fault heal` leaves no fault after `%s` with %j',
  async (line, kill, before) => {
    const { lab, env } = fakeLab;
    for (const each of before) await lab.check(each, { env });
    const begun = await observe();
    expect(begun.inEffect).toEqual(begun.listed);
    expect(await lab.run(line, { env: { ...env, ...kill } })).toMatchObject({ signal: 'SIGKILL' });
    const { listed, inEffect } = await observe();
    expect(listed).toEqual(expect.arrayContaining(inEffect));
    await lab.check('fault heal', { env });
    expect(await observe()).toEqual({ listed: [], inEffect: [] });
  },
);
