import { expect, test } from 'vitest';
import { parse } from 'yaml';
import { renderSavedManifest } from '../../../../src/core/manifest/render.ts';
import { documentedVariables, specVariables, writeValue } from '../../../../src/core/manifest/variables.ts';
import { readText } from './resolve-text.ts';

function resolve(vars) {
  return readText(`all: { hosts: { 10.10.10.10: { ${vars} } } }`).value;
}

test.each([...documentedVariables])('the example of %s matches its schema', (_name, { schema, example }) => {
  expect(schema().safeParse(parse(example)).error).toBeUndefined();
});

test.each(specVariables)('the saved manifest preserves $name', ({ name, example }) => {
  const lab = resolve(`${name}: ${example}`);
  expect(readText(renderSavedManifest(lab)).value.nodes[0].spec).toStrictEqual(lab.nodes[0].spec);
});

test('the spec keeps an explicit inventory route, which the hashes of existing labs include', () => {
  const { spec } = resolve('').nodes[0];
  expect(spec).not.toHaveProperty('defaultRoute');
  expect(resolve('vm_default_route: inventory').nodes[0].spec).toStrictEqual({ ...spec, defaultRoute: 'inventory' });
});

test.each(specVariables.filter((variable) => 'default' in variable && variable.name !== 'vm_default_route'))(
  'an explicit default for $name leaves the spec unchanged',
  (variable) => {
    const explicit = resolve(`${variable.name}: ${JSON.stringify(writeValue(variable, variable.default))}`);
    expect(explicit.nodes[0].spec).toStrictEqual(resolve('').nodes[0].spec);
  },
);
