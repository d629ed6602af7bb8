import { expect, test } from 'vitest';
import { usesCache } from '../../../../src/core/copy/cache-setting.ts';
import { renderSavedManifest } from '../../../../src/core/manifest/render.ts';
import { emptyState } from '../../../../src/core/state/model.ts';
import { resolved } from '../../engine/lab.ts';
import { withSteps } from '../../engine/provision/steps-lab.ts';

const manifest = (value) => withSteps([], { vars: `vm_cache: ${value}` });
const withNode = (phase) => ({ ...emptyState('test'), nodes: { meta: { name: 'meta', phase } } });
const labs = { new: null, destroyed: withNode('destroyed'), existing: withNode('creating') };

test.each([
  ['up', 'new', true, undefined, true],
  ['up', 'destroyed', true, undefined, true],
  ['up', 'existing', true, undefined, false],
  ['up', 'existing', false, true, true],
  ['up', 'new', true, false, false],
  ['up', 'new', false, undefined, false],
  ['recreate', 'existing', true, undefined, true],
  ['recreate', 'existing', true, false, false],
  ['reload', 'new', true, undefined, false],
])('%s in a %s lab with vm_cache: %s and the option %s uses the cache: %s', (command, lab, value, option, expected) => {
  expect(usesCache(command, { option, desired: resolved(manifest(value)), state: labs[lab] })).toBe(expected);
});

test('vm_cache changes nothing else in the lab, and the saved manifest keeps it', () => {
  const [on, off] = [true, false].map((value) => resolved(manifest(value).replace('true', 'true ')));
  expect(on).toEqual({ ...off, cache: true });
  expect(resolved(renderSavedManifest(on)).cache).toBe(true);
});

test.each([
  'all: { hosts: { 10.10.10.10: { vm_cache: true } } }',
  'all: { children: { db: { vars: { vm_cache: true }, hosts: { 10.10.10.10: {} } } } }',
])('vm_cache is refused outside all.vars: %s', (text) => {
  expect(() => resolved(text)).toThrow('misplaced_variable');
});
