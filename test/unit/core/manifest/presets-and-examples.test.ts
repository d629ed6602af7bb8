import { presetNames } from '../../../../src/operations/init/spec.ts';
import { createHash } from 'node:crypto';
import { readFileSync, readdirSync } from 'node:fs';
import { normalize } from 'node:path';
import { describe, expect, test } from 'vitest';
import { presetManifest } from '../../../../src/core/manifest/presets.ts';
import { renderSavedManifest } from '../../../../src/core/manifest/render.ts';
import { hashSpec } from '../../../../src/core/spec/spec.ts';
import { resolved } from './resolve-text.ts';

const examples = new URL('../../../../examples/', import.meta.url);

const manifests = readdirSync(examples, { recursive: true, encoding: 'utf8' }).filter((path) =>
  /(?:^|\/)(?:paddock|pigsty)\.yml$/u.test(path),
);

const texts = [
  ...manifests.map((name) => ({ name, text: readFileSync(new URL(name, examples), 'utf8') })),
  ...presetNames.map((name) => ({ name: `init ${name}`, text: presetManifest(name) })),
];

const sha256 = (text) => createHash('sha256').update(text).digest('hex');

function hashes({ envelope, nodes }) {
  return nodes.map(({ spec }) => hashSpec({ envelope, node: { ...spec, control: false } }, sha256));
}

test('there are at least four examples', () => {
  expect(manifests.length).toBeGreaterThanOrEqual(4);
});

test.each(presetNames)('init %s leaves the default route to the default', (name) => {
  expect(presetManifest(name)).not.toContain('vm_default_route');
});

describe.each(texts)('$name', ({ text }) => {
  test('round-trips through the saved manifest with the same hashes', () => {
    const desired = resolved(text);
    const again = resolved(renderSavedManifest(desired));
    expect(hashes(again)).toEqual(hashes(desired));
    expect(withoutPositions(again)).toEqual(withoutPositions(desired));
  });
});

test('the quickstart matches the demo lab', () => {
  const { nodes, adminAddress } = resolved(readFileSync(new URL('quickstart/paddock.yml', examples), 'utf8'));
  expect(nodes.map(({ spec }) => [spec.name, spec.address, spec.image])).toEqual([
    ['meta', '10.10.10.10', 'local-mini'],
    ['node-1', '10.10.10.11', 'local-mini'],
  ]);
  expect(adminAddress).toBe('10.10.10.10');
});

function withoutPositions(desired) {
  const steps = desired.steps?.map(({ action, ...step }) => ({
    ...step,
    at: null,
    // A saved manifest writes the relative path of a file with a leading `./`.
    action: 'path' in action ? { ...action, path: normalize(action.path) } : action,
  }));
  return { ...desired, steps, nodes: desired.nodes.map((node) => ({ ...node, at: null })) };
}
