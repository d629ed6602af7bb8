import * as fc from 'fast-check';
import type { ResolvedLab, ResolvedNode } from '../../../../src/core/manifest/model.ts';
import type { NodeRecord, LabState } from '../../../../src/core/state/model.ts';
import { allResources, mapResources, type Resource, type ResourceState } from '../../../../src/core/state/resources.ts';
import { converged, dataDisk, buildLab, buildNode, withRecord } from './model-lab.ts';

const gib = 2 ** 30;
const octets = [9, 10, 11, 12, 13, 14];

const disks = fc.constantFrom(
  [],
  [dataDisk],
  [{ ...dataDisk, sizeBytes: 256 * gib }],
  [{ ...dataDisk, persistent: true }],
  [dataDisk, { ...dataDisk, id: 'pg', path: '/pg', persistent: true }],
);

/** Generates a node from a small set of names and specs, so that two labs often overlap. */
function node(name: string, octet: number): fc.Arbitrary<ResolvedNode> {
  const spec = fc.record({
    cpus: fc.constantFrom(1, 2, 4),
    memoryBytes: fc.constantFrom(256 * 2 ** 20, 4 * gib, 8 * gib),
    rootDiskBytes: fc.constantFrom(32 * gib, 64 * gib),
    image: fc.constantFrom('local-mini', 'local-mini', 'local-b'),
    disks,
  });
  return spec.map((change) => buildNode(name, octet, { spec: change }));
}

/** Generates one to five nodes at distinct addresses, which another manifest may assign differently. */
export const arbitraryLab: fc.Arbitrary<ResolvedLab> = fc
  .record({
    names: fc.shuffledSubarray(['meta', 'node-1', 'node-2', 'node-3', 'node-4'], { minLength: 1 }),
    places: fc.shuffledSubarray(octets, { minLength: octets.length }),
    keepPlaces: fc.constantFrom(true, true, false),
    user: fc.constantFrom('dba', 'dba', 'dba', 'admin'),
    accel: fc.constantFrom('auto' as const, 'auto' as const, 'tcg' as const),
    admin: fc.boolean(),
    // Each alias belongs to at most one node and may move between labs. Some aliases are names of absent nodes.
    aliases: fc.dictionary(fc.constantFrom('db', 'web', 'node-3', 'node-4'), fc.nat({ max: 4 }), { maxKeys: 3 }),
  })
  .chain(({ names, places, keepPlaces, user, accel, admin, aliases }) => {
    const octetOf = (name: string, index: number): number =>
      (keepPlaces ? 10 + Number(name.at(-1) ?? 0) : places[index]) ?? 9;
    const nodes = names.map((name, index) =>
      node(name, name === 'meta' ? octetOf('node-0', index) : octetOf(name, index)),
    );
    const aliasesOf = (index: number): readonly string[] =>
      Object.keys(aliases)
        .filter((alias) => aliases[alias] === index && !names.includes(alias))
        .sort();
    return fc.tuple(...nodes).map((bare) => {
      const made = bare.map((each, index) => ({ ...each, spec: { ...each.spec, aliases: aliasesOf(index) } }));
      const envelope = { subnet: '10.10.10.0/24', user, arch: 'native' as const, image: 'local-mini' };
      const adminAddress = admin ? (made[0]?.spec.address ?? null) : null;
      return buildLab(made, { envelope, runtime: { accel, network: 'user' }, adminAddress });
    });
  });

/** The commit that completes the VM start also completes the creation of the node. */
function stateOf(
  { kind, state }: Resource,
  drawn: ResourceState | undefined,
  phase: NodeRecord['phase'],
): ResourceState {
  if (drawn === undefined) return state;
  return phase === 'creating' && kind === 'vm' && drawn === 'complete' ? 'running' : drawn;
}

const partStates: readonly ResourceState[] = [
  'pending',
  'claimed',
  'running',
  'complete',
  'error',
  'lost',
  'destroyed',
];

/** Generates state with instances in every lifecycle phase and resources in any state. */
export function arbitraryDocument(lab: ResolvedLab): fc.Arbitrary<LabState> {
  const phase = fc.constantFrom(
    'committed' as const,
    'committed' as const,
    'creating' as const,
    'destroying' as const,
    'destroyed' as const,
  );
  const lives = fc.array(
    fc.record({ phase, states: fc.array(fc.constantFrom(...partStates), { minLength: 9, maxLength: 9 }) }),
    {
      minLength: lab.nodes.length,
      maxLength: lab.nodes.length,
    },
  );
  return lives.map((each) =>
    lab.nodes.reduce((state, { spec }, index) => {
      const record = state.nodes[spec.name];
      const { phase: own = 'committed', states = [] } = each[index] ?? {};
      const order = allResources(record);
      const drawn = mapResources(record, (resource) => ({
        ...resource,
        state: stateOf(resource, states[order.indexOf(resource)], own),
      }));
      return withRecord(state, spec.name, { ...drawn, phase: own });
    }, converged(lab)),
  );
}
