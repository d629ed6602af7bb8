import { existsSync } from 'node:fs';
import { expect, test } from 'vitest';
import { commands } from '../../../src/cli/command-table.ts';
import { parseCommandLine } from '../../../src/cli/parse.ts';
import { checkOptions } from '../../../src/library/arguments.ts';
import { operations } from '../../../src/operations/call.ts';
import { commandLine, isRepeatable, syntaxes } from '../../../src/core/commands/lines.ts';
import { specs } from '../../../src/operations/specs.ts';
import { cliAfter, contextOf } from '../cli/model-cli.ts';
import { twoNodes } from '../engine/lab.ts';

async function load(path) {
  const url = new URL(`../../../src/${path}.ts`, import.meta.url);
  return existsSync(url) ? import(url.pathname) : {};
}

test.each(Object.values(specs))('$name is implemented in its own family', async ({ name, family, summary }) => {
  const { work } = await load(`operations/${family}/work`);
  const { views } = await load(`operations/${family}/view`);
  const { commands: handWritten = {} } = await load(`cli/commands/${family}`);
  if (name in handWritten) expect(summary).toBeDefined();
  else expect(work).toHaveProperty([name]);
  const isShown = summary !== undefined || name.endsWith(' preview');
  if (isShown && !(name in handWritten)) expect(views).toHaveProperty([name]);
});

const repeated = commands.filter(({ name }) => isRepeatable(name));

test.each(repeated)('a suggested $name repeats each of its options, and no other', ({ name, fields }) => {
  const operands = Object.values(specs[name].arguments).flatMap(({ required }) => (required ? ['x'] : []));
  const parse = (request) => parseCommandLine(commandLine(name, { ...request, operands }), commands);
  // `formatCommand` adds the manifest and the image.
  const options = Object.entries(specs[name].options).filter(([key]) => key !== 'file' && key !== 'image');
  let flags = 0;
  for (const [key, { description, negation, value: valueName }] of options) {
    for (const value of [...(description ? [valueName === undefined || '2'] : []), ...(negation ? [false] : [])]) {
      expect(parse({ [key]: value }).input.options[fields[key].long ?? key], key).toBe(value);
      flags += 1;
    }
  }
  expect(syntaxes[name].flags).toHaveLength(flags);
  expect(syntaxes[name].takesNodes).toBe('nodes' in fields);
  expect(parse({}).command.name).toBe(name);
});

test('an operation that has a preview never runs with dryRun', async () => {
  const cli = await cliAfter(twoNodes);
  const previewed = Object.keys(specs).filter((name) => `${name} preview` in specs);
  expect(previewed).toContain('purge');
  for (const name of previewed)
    await expect(operations[name]({ dryRun: true, yes: true }, contextOf(cli))).rejects.toThrow('dry run');
});

test.each([{ all: true }, { parallel: 2 }])('the exec of one node refuses %o', (options) => {
  expect(() => checkOptions('exec', options, [], 'exec')).toThrow('exec has no option');
});

test('a bad record name is refused before a lab is opened', async () => {
  const context = {
    ...contextOf(await cliAfter(twoNodes)),
    ports: expect.unreachable,
    readOnlyPorts: expect.unreachable,
  };
  const result = await operations.changes({ save: '../up' }, context);
  expect(JSON.stringify(result.failures)).toContain('invalid record name');
});
