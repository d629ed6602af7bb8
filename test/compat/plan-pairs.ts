// Generates pairs of a state and an edited manifest, using only what 0.5 can express.
import * as fc from 'fast-check';
import { sizesOf } from '../../src/core/spec/spec.ts';
import { beginResize } from '../../src/core/state/resize.ts';
import { withOutputs } from '../../src/core/state/resources.ts';
import { buildLab, buildNode, converged, dataDisk, uuidOf, withRecord } from '../unit/core/plan/model-lab.ts';
import { provisioningOf, withSteps } from '../unit/engine/provision/steps-lab.ts';

const gib = 2 ** 30;
const names = ['meta', 'node-1', 'node-2'];
const mounted = (id, path, change = {}) => ({ ...dataDisk, id, path, ...change });
const raw = (name) => ({ ...dataDisk, id: name, path: name, fs: 'none' });
const pg = mounted('pg', '/pg', { persistent: true });
const share = (guest, readonly = true) => ({ host: '/src', guest, readonly });

const diskLists = [
  [],
  [dataDisk],
  [{ ...dataDisk, sizeBytes: 256 * gib }],
  [{ ...dataDisk, persistent: true }],
  [{ ...dataDisk, fs: 'xfs' }],
  [pg],
  [dataDisk, pg],
  [dataDisk, { ...pg, sizeBytes: gib }],
  [dataDisk, mounted('pg-wal', '/pg/wal')],
  [dataDisk, pg, mounted('pg-wal', '/pg/wal')],
  [dataDisk, raw('one')],
  [dataDisk, raw('two')],
  [dataDisk, raw('one'), raw('two')],
  [dataDisk, raw('two'), raw('one')],
  [dataDisk, raw('three'), raw('one')],
];

const field = (name, values) => fc.constantFrom(...values).map((value) => ({ [name]: value }));
const oneEdit = fc.oneof(
  { weight: 5, arbitrary: field('disks', diskLists) },
  field('cpus', [1, 4]),
  field('memoryBytes', [gib / 4, 8 * gib]),
  field('rootDiskBytes', [32 * gib, 128 * gib]),
  field('shares', [[], [share('/src')], [share('/src', false)], [share('/pg/src')]]),
  field('nics', [undefined, [{ network: 'dmz', addresses: [] }]]),
  field('internet', [undefined, false]),
  field('protection', ['on', 'on', 'off', undefined]),
  field('ports', [[], [{ hostAddress: '127.0.0.1', hostPort: 0, guestPort: 80 }]]),
  fc.constantFrom({ image: 'local-b' }, { userDataSha256: 'f'.repeat(64) }, { interface: 'eth1' }, { domain: 'test' }),
);
const edits = fc.array(oneEdit, { maxLength: 3 }).map((each) => Object.assign({}, ...each));
const sometimes = (usual, ...others) =>
  fc.oneof({ weight: 8, arbitrary: fc.constant(usual) }, fc.constantFrom(...others));

const stopped = (record) => ({ vm: withOutputs(record.vm, { power: 'stopped' }) });
const resizing = (record) =>
  beginResize(record, { ...sizesOf(record.spec), cpus: 4, rootDiskBytes: 128 * gib }, { startDue: true });
const conditions = {
  running: () => ({}),
  stopped,
  suspended: (record) => ({ ...stopped(record), suspended: { tag: 'paddock-suspend' } }),
  resizing,
  stoppedForResize: (record) => resizing({ ...record, ...stopped(record) }),
  notSetUp: (record) => ({ guestSetup: { ...record.guestSetup, state: 'pending' } }),
  outdated: ({ labSettings }) => ({ labSettings: { ...labSettings, runtime: { accel: 'tcg', network: 'user' } } }),
  creating: () => ({ phase: 'creating' }),
  destroying: () => ({ phase: 'destroying' }),
  destroyed: () => ({ phase: 'destroyed' }),
};

const nodeHistory = fc.record({
  original: edits,
  edit: edits,
  absent: sometimes(null, 'before', 'after'),
  condition: fc.oneof(fc.constantFrom('running', 'running', 'stopped'), fc.constantFrom(...Object.keys(conditions))),
  retainedBytes: sometimes(null, pg.sizeBytes, 2 * pg.sizeBytes),
});

function nodeWith(index, octet, { protection, ports = [], ...fields }) {
  const spec = Object.fromEntries(Object.entries(fields).filter(([, value]) => value !== undefined));
  const settings = { protect: protection === 'on', removesProtection: protection === 'off', ports };
  return buildNode(names[index], octet, { spec, ...settings });
}

function retainedDisk(node, virtualSizeBytes) {
  const place = { diskUuid: uuidOf(`retained ${node}`), file: `disks/${node}.qcow2` };
  return { ...place, node, disk: 'pg', path: '/pg', fs: 'auto', virtualSizeBytes, retainedAt: '2026-01-01T00:00:00Z' };
}

/** The arguments of `makePlan` that describe a lab and its manifest. */
export const planPair = fc
  .record({
    nodes: fc.array(nodeHistory, { minLength: 1, maxLength: names.length }),
    octets: sometimes([10, 11, 12], [11, 10, 12], [11, 12, 13], [20, 11, 12]),
    aliasOwner: sometimes(0, 1, 2),
    envelope: sometimes({}, { user: 'admin' }, { image: 'local-b' }),
    movesControl: sometimes(false, true),
    hasManifest: fc.nat(19).map((number) => number > 0),
    provisioning: sometimes(undefined, provisioningOf(withSteps(['name: install, run: one']))),
    selected: fc.option(fc.subarray(names, { minLength: 1 }), { freq: 2 }),
  })
  .map(({ nodes, octets, aliasOwner, envelope, movesControl, hasManifest, provisioning, selected }) => {
    const [before, after] = [[], []];
    for (const [index, { original, edit, absent }] of nodes.entries()) {
      const aliases = (owner) => ({ aliases: index === owner ? ['db'] : [] });
      if (absent !== 'before') before.push(nodeWith(index, 10 + index, { ...original, ...aliases(0) }));
      if (absent !== 'after')
        after.push(nodeWith(index, octets[index], { ...original, ...edit, ...aliases(aliasOwner) }));
    }
    let state = converged(buildLab(before));
    for (const [index, { absent, condition, retainedBytes }] of nodes.entries()) {
      const name = names[index];
      if (absent !== 'before') state = withRecord(state, name, conditions[condition](state.nodes[name]));
      if (retainedBytes !== null)
        state = { ...state, retained: [...state.retained, retainedDisk(name, retainedBytes)] };
    }
    const adminAddress = movesControl ? (after.at(-1)?.spec.address ?? null) : null;
    const desired = buildLab(after, { adminAddress, envelope: { ...state.lab.envelope, ...envelope } });
    const scope = after.map(({ spec }) => spec.name).filter((name) => selected?.includes(name));
    if (!hasManifest) return { state, desired: null, scope: null };
    return { state, desired, provisioning, scope: scope.length === 0 ? null : scope };
  });
