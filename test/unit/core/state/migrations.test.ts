import { expect, it } from 'vitest';
import { stateSchemaVersion } from '../../../../src/core/state/model.ts';
import { validate } from '../../../../src/core/base/schema.ts';
import { migrateState } from '../../../../src/core/state/serialize.ts';
import { storedStateSchema, toStored } from '../../../../src/core/state/stored-format.ts';
import { modelDocument } from '../../../fakes/model-document.ts';

const current: { readonly [key: string]: unknown } = { ...toStored(modelDocument(2)), version: 1 };

it('does not migrate state with a current, newer or missing schema', () => {
  for (const schema of [stateSchemaVersion, stateSchemaVersion + 1, 0, -1, '1', null, undefined]) {
    const fields = { ...current, schema };
    expect(migrateState(fields)).toBe(fields);
  }
});

it('migrates every earlier schema to the current schema', () => {
  const earlier = Array.from({ length: stateSchemaVersion - 1 }, (_, index) => index + 1);
  expect(earlier.map((schema) => migrateState({ ...current, schema })['schema'])).toEqual(
    earlier.map(() => stateSchemaVersion),
  );
});

it('preserves existing fields', () => {
  expect(migrateState({ ...current, schema: 1 })).toEqual(current);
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
