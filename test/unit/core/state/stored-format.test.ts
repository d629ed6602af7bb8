import { describe, expect, it } from 'vitest';
import { validateState } from '../../../../src/core/state/serialize.ts';
import { fromStored, toStored } from '../../../../src/core/state/stored-format.ts';
import { modelDocument, testUuid } from '../../../fakes/model-document.ts';

const stored = toStored({ ...modelDocument(), version: 1 });
const { meta } = stored.nodes;
const required = ['node_record', 'host_key', 'root_disk', 'seed', 'vm', 'guest'];
const optional = ['firmware_vars', 'shares'];

const resource = (kind) => ({
  kind,
  disk: null,
  diskUuid: null,
  state: 'complete',
  file: null,
  outputs: {},
  error: null,
});
const dataDisk = (disk, id) => ({
  ...resource('data_disk'),
  disk,
  diskUuid: testUuid(id),
  file: `disks/${disk}.qcow2`,
});
const withResources = (parts) => ({ ...stored, nodes: { meta: { ...meta, parts } } });
const read = (parts) => validateState(withResources(parts), 1);
const damaged = (problem) => ({ kind: 'damaged', problem: `state.nodes.meta.parts: ${problem}` });

describe('the stored resources of a node', () => {
  it('need no data disk, variable store or share', () => {
    expect(read(required.map(resource))).toMatchObject({
      kind: 'good',
      state: { nodes: { meta: { disks: [], firmwareVars: null, shareServers: null } } },
    });
  });

  it('may include several data disks, whose order is kept', () => {
    const disks = [dataDisk('pg', 1), dataDisk('data', 2)];
    expect(read([...required.map(resource), ...disks])).toMatchObject({ state: { nodes: { meta: { disks } } } });
  });

  it.each(required)('are rejected without a %s', (kind) => {
    expect(read(required.filter((each) => each !== kind).map(resource))).toEqual(damaged(`has no ${kind}`));
  });

  it.each([...required, ...optional])('are rejected with a second %s', (kind) => {
    expect(read([...required, ...optional, kind].map(resource))).toEqual(damaged(`has more than one ${kind}`));
  });

  it.each(['disk', 'diskUuid', 'file'])('are rejected if the %s of a data disk is null', (field) => {
    const disks = [dataDisk('pg', 1), { ...dataDisk('data', 2), [field]: null }];
    expect(read([...required.map(resource), ...disks])).toEqual(
      damaged('has a data_disk without an ID, a UUID or a file'),
    );
  });

  it('are checked in the instances of an unfinished recreate', () => {
    const [broken, applied] = [{ ...meta, parts: [] }, stored.deployment.applied.meta];
    const problemOf = (recreation) => validateState({ ...stored, replacements: { meta: recreation } }, 1).problem;
    expect(problemOf({ coming: { record: broken, applied }, going: [] })).toBe(
      'state.replacements.meta.coming.record.parts: has no node_record',
    );
    expect(problemOf({ coming: null, going: [broken] })).toBe(
      'state.replacements.meta.going[0].parts: has no node_record',
    );
  });
});

it.each([
  ['shares', 'shareServers', { way: '9p' }, { transport: '9p' }],
  ['vm', 'vm', { leaving: true }, { isShuttingDown: true }],
  ['root_disk', 'rootDisk', { notReset: 'a', notGrown: 'b' }, { reformatBlocker: 'a', growthBlocker: 'b' }],
  ['seed', 'seed', { unknownOutput: 1 }, { unknownOutput: 1 }],
])('maps the outputs of %s in both directions', (kind, field, outputs, modelOutputs) => {
  const kinds = ['node_record', 'host_key', 'root_disk', 'seed', 'firmware_vars', 'shares', 'vm', 'guest'];
  const before = withResources(kinds.map((each) => ({ ...resource(each), outputs: each === kind ? outputs : {} })));
  const state = fromStored(before);
  expect(state.nodes.meta[field].outputs).toEqual(modelOutputs);
  // A mapped node remembers its stored form. Only a copy is mapped back.
  expect(toStored(structuredClone(state))).toEqual(before);
});
