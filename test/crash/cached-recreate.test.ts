import { expect, test } from 'vitest';
import { stop } from '../../src/engine/lifecycle/lifecycle.ts';
import { cachedRecreate, cachedUp, withTimes } from '../unit/engine/cached-lab.ts';
import { lab, reasonsOf, stateRequest, valueOf } from '../unit/engine/lab.ts';
import { apply, statuses, withSteps } from '../unit/engine/provision/steps-lab.ts';
import { cloneLab } from './model/clone-lab.ts';
import { killedLabs } from './model/killed-labs.ts';

const manifestWith = (last: string) => withSteps(['name: slow, run: one', `name: last, run: ${last}`]);
const stateOf = ({ store }) => store.history.at(-1);
const running = ({ host }) => [...host.vms].flatMap(([uuid, { state }]) => (state === 'running' ? uuid : [])).sort();
const hasFile = ({ host }, { diskUuid }) => [...host.files.keys()].some((file) => file.includes(diskUuid));
const asksForStop = (it) =>
  stateOf(it).operation?.steps.some(({ action, state }) => action.kind === 'stop_vm' && state === 'running');

/** As after any kill during a shutdown, a command may first ask for `stop`. */
async function afterStopIfAsked({ ports }, command) {
  const result = await command(ports);
  if (!reasonsOf(result).includes('operation_interrupted')) return result;
  const [[verb, ...scope]] = result.failures[0].next;
  expect(verb).toBe('stop');
  valueOf(await stop(ports, stateRequest({ scope: scope.length === 0 ? null : scope })));
  return command(ports);
}

function expectSettled(it, label: string) {
  const { nodes, replacements } = stateOf(it);
  expect([running(it), replacements], label).toEqual([
    Object.values(nodes)
      .map(({ uuid }) => uuid)
      .sort(),
    {},
  ]);
}

test.each([
  { name: 'the whole lab', changes: { deletePersistent: true } },
  { name: 'a lab with a kept disk', changes: {} },
  { name: 'one node', changes: { scope: ['db-1'] } },
])(
  'a rebuild of $name, killed at any point, leaves the old node or the new one, and the persistent disk',
  async ({ changes }) => {
    const begun = lab();
    valueOf(await cachedUp(withTimes(begun.ports), manifestWith('two')));
    const old = stateOf(begun).nodes.meta;
    const [disk] = old.disks;
    const command = (ports) => cachedRecreate(ports, manifestWith('three'), changes);
    for await (const { killed, label } of killedLabs(begun, command, { stride: 37, minPoints: 50 })) {
      const meta = stateOf(killed).nodes.meta;
      const mayBeDeleted = changes.deletePersistent && meta.uuid !== old.uuid && meta.guest !== null;
      expect(mayBeDeleted || hasFile(killed, disk), label).toBe(true);

      const [continued, kept, repeated] = [1, 2, 3].map((pid) =>
        cloneLab(killed, killed.ports.processes.self().pid + pid),
      );
      expect(await afterStopIfAsked(continued, (ports) => apply(ports, manifestWith('three'))), label).toMatchObject({
        value: { status: 'complete' },
      });
      expectSettled(continued, label);
      const { nodes, retained } = stateOf(continued);
      // Unless it was replaced, the guest without a persistent disk has kept its memory and regained its port.
      const { uuid, process, sshPort } = stateOf(begun).nodes['db-1'];
      if (nodes['db-1'].uuid === uuid && !asksForStop(killed))
        expect(continued.host.vms.get(uuid), label).toMatchObject({ identity: process, ports: [sshPort] });
      const known = [...nodes.meta.disks, ...retained].some(({ diskUuid }) => diskUuid === disk.diskUuid);
      expect(known, label).toBe(hasFile(continued, disk));
      expect(known || mayBeDeleted, label).toBe(true);

      // A recreate without the options keeps the disk of the instance that `up` would have kept.
      valueOf(await afterStopIfAsked(kept, (ports) => apply(ports, manifestWith('three'), { command: 'recreate' })));
      expect(stateOf(kept).nodes.meta.disks[0].diskUuid, label).toBe(nodes.meta.disks[0].diskUuid);

      // The step is edited again, so nothing of the killed command may be reused.
      const report = valueOf(
        await afterStopIfAsked(repeated, (ports) => cachedRecreate(ports, manifestWith('four'), changes)),
      );
      expect(statuses(report).last, label).toBe(changes.scope ? 'done' : 'done done');
      expectSettled(repeated, label);
      expect([hasFile(repeated, disk), stateOf(repeated).retained], label).toEqual([!changes.deletePersistent, []]);
    }
  },
  900_000,
);
