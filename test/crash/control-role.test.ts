import { expect, test } from 'vitest';
import type { LabState } from '../../src/core/state/model.ts';
import { allResources } from '../../src/core/state/resources.ts';
import type { EnginePorts } from '../../src/engine/runtime/ports.ts';
import { converge } from '../../src/engine/converge/converge.ts';
import { destroy } from '../../src/engine/lifecycle/destroy.ts';
import { bringUp, lab, type Lab, stateRequest, twoNodes, upRequest, valueOf } from '../unit/engine/lab.ts';
import { killedLabs } from './model/killed-labs.ts';

const fourNodes = `${twoNodes}    10.10.10.12: { nodename: node-2, vm_disks: [] }
    10.10.10.13: { nodename: node-3, vm_disks: [] }
`;
const withoutMeta = fourNodes.replace(/ {4}10\.10\.10\.10:\n(?: {6}.*\n)*/u, '');
const moved = fourNodes.replace('vars: {', 'vars: { admin_ip: 10.10.10.12,');

const ways = [
  {
    name: 'the control node is destroyed',
    heir: 'node-1',
    run: async (ports: EnginePorts) => {
      valueOf(await destroy(ports, stateRequest({ scope: ['meta'] })));
      valueOf(await converge(ports, upRequest(withoutMeta)));
    },
  },
  {
    name: 'the role moves between existing nodes',
    heir: 'node-2',
    run: async (ports: EnginePorts) => {
      valueOf(await converge(ports, upRequest(moved)));
    },
  },
];

test.each(ways)(
  '$name killed at every point always leaves one control node, and ends with one key',
  async ({ heir, run }) => {
    const begun = lab();
    await bringUp(begun, fourNodes);
    const peers = peersOf(begun);
    for await (const { killed: it, label: name } of killedLabs(begun, run, { stride: 5, minPoints: 21 })) {
      expect(['meta', heir], name).toContain(holderOf(it));
      expect(peersOf(it), name).toEqual(peers);
      await run(it.ports);
      expect(holderOf(it), name).toBe(heir);
      expect(peersOf(it), name).toEqual(peers);
      expectOneKey(it, { heir, name });
    }
  },
);

function documentOf(it: Lab): LabState {
  const state = it.store.history.at(-1);
  if (state === undefined) throw new Error('no document');
  return state;
}

/** Returns the control node, which must exist and be unique. */
function holderOf(it: Lab): string | null {
  const { lab: labRecord, nodes } = documentOf(it);
  const control = labRecord?.control ?? null;
  expect(control === null ? null : nodes[control]?.phase).not.toBe('destroyed');
  return control;
}

/** The peer properties that a change of control node must not affect. */
function peersOf(it: Lab): readonly (readonly string[])[] {
  const others = Object.values(documentOf(it).nodes).filter(({ name }) => name !== 'meta');
  return others.map((node) => [node.name, node.uuid, ...allResources(node).flatMap(({ file }) => file ?? [])]);
}

function expectOneKey(it: Lab, { heir, name }: { readonly heir: string; readonly name: string }): void {
  const { lab: labRecord, nodes } = documentOf(it);
  const key = String(labRecord?.controlKey);
  const living = Object.values(nodes).filter(({ phase }) => phase === 'committed');
  for (const { name: node, uuid } of living) {
    const control = (it.host.guests.get(uuid) ?? []).filter((line) => line.startsWith('# control '));
    const told = control.filter((line) => !/^# control (?:peer|self) /u.test(line));
    const own = `# control private ${Buffer.from(`private ${key}\n`).toString('base64')}`;
    expect(told, `${name}: ${node}`).toEqual([node === heir ? own : `# control accept ssh-ed25519 ${key}`]);
  }
}
