import { expect, it } from 'vitest';
import { stateFormat } from '../../../../src/core/migrations/state.ts';
import { validate } from '../../../../src/core/base/schema.ts';
import { nodeFileFormat } from '../../../../src/core/migrations/files.ts';
import { migrate } from '../../../../src/core/migrations/migrate.ts';
import { decodeOperation } from '../../../../src/core/state/serialize.ts';
import { storedStateSchema, toStored } from '../../../../src/core/state/stored-format.ts';
import { modelDocument } from '../../../fakes/model-document.ts';

const migrateState = (fields) => migrate(stateFormat, fields);
const current = { ...toStored(modelDocument(2)), version: 1 };

it('does not migrate state with a current, newer or missing schema', () => {
  for (const schema of [stateFormat.current, stateFormat.current + 1, 0, -1, 1.5, '1', null, undefined]) {
    const fields = { ...current, schema };
    expect(migrateState(fields)).toBe(fields);
  }
});

it('migrates every earlier schema to the current schema', () => {
  const earlier = Array.from({ length: stateFormat.current - 1 }, (_, index) => index + 1);
  expect(earlier.map((schema) => migrateState({ ...current, schema })['schema'])).toEqual(
    earlier.map(() => stateFormat.current),
  );
});

it('preserves existing fields', () => {
  expect(migrateState({ ...current, schema: 1 })).toEqual(current);
});

it("drops an operation's working directory, in the state and in the archive", () => {
  const operation = {
    id: '00000000-0000-4000-8000-000000000001',
    command: 'up',
    scope: [],
    startedAt: '2026-01-01T00:00:00.000Z',
    manifest: null,
    planHash: null,
    status: 'open',
    endedAt: null,
    steps: [],
  };
  const stored = { ...operation, workingDirectory: '/project' };
  expect(migrateState({ ...current, schema: 11, operation: stored })).toEqual({ ...current, operation });
  expect(decodeOperation(JSON.stringify(stored))).toEqual(operation);
});

it('fills in valid placeholders for a node whose lab was destroyed', () => {
  const { replacements: _, ...older } = current;
  const { meta } = toStored(modelDocument(1)).nodes;
  const { madeFor: __, ...bare } = { ...meta, life: 'destroyed' };
  const upgraded = migrateState({ ...older, schema: 1, deployment: null, nodes: { meta: bare } });
  expect(validate(storedStateSchema, upgraded, 'state').ok).toBe(true);
  expect(upgraded).toMatchObject({ nodes: { meta: { madeFor: { envelope: { subnet: '10.10.10.0/24' } } } } });
});

it.each([
  ['nodes', 'a list', 'state.nodes: is not'],
  ['nodes', { meta: null }, 'state.nodes.meta: is not'],
  ['deployment', 7, 'state.deployment: is not'],
])('leaves %s = %j for the schema to reject', (key, value, problem) => {
  const upgraded = migrateState({ ...current, schema: 1, [key]: value });
  expect(validate(storedStateSchema, upgraded, 'state').error).toContain(problem);
});

const memory = (more) => ({ sizeBytes: 1, shares: { firstTag: 0, ...more } });
const instance = (more) => ({ suspended: { memory: memory(more) }, origin: { memory: { saved: memory(more) } } });

it.each([true, false, null])('drops uncached: %j from all saved memory, and nothing else', (uncached) => {
  const state = (schema, more) => ({
    schema,
    deployment: { snapshots: [{ nodes: [{ memory: memory(more) }, { memory: null }] }] },
    nodes: { meta: instance(more) },
    replacements: { meta: { coming: { record: instance(more) }, going: [instance(more)] }, db: { coming: null } },
  });
  const stored = state(10, { uncached });
  expect(migrateState(stored)).toStrictEqual(state(stateFormat.current, {}));
  expect(stored).toStrictEqual(state(10, { uncached }));
  expect(migrate(nodeFileFormat, { format: 5, ...instance({ uncached }) }).origin).toStrictEqual(instance({}).origin);
});

it('gives the disks of a snapshot only the UUIDs of the instance that was saved', () => {
  const disks = [{ disk: null }, { disk: 'data' }, { disk: 'log', diskUuid: 'detached' }];
  const parts = [
    { kind: 'root_disk', disk: null, diskUuid: null },
    ...['data', 'log'].map((disk) => ({ kind: 'data_disk', disk, diskUuid: `${disk}-uuid` })),
  ];
  const snapshots = ['current', 'replaced'].map((uuid) => ({ nodes: [{ name: 'meta', uuid, disks }] }));
  const { deployment } = migrateState({
    schema: 4,
    deployment: { snapshots },
    nodes: { meta: { uuid: 'current', parts } },
  });
  expect(deployment.snapshots.map(({ nodes }) => nodes[0].disks)).toStrictEqual([
    disks.with(1, { disk: 'data', diskUuid: 'data-uuid' }),
    disks,
  ]);
});
