import { existsSync } from 'node:fs';
import { expect, test } from 'vitest';
import { commands } from '../../../src/cli/command-table.ts';
import { parseCommandLine } from '../../../src/cli/parse.ts';
import { checkOptions } from '../../../src/library/arguments.ts';
import { operations } from '../../../src/operations/call.ts';
import { commandLine } from '../../../src/operations/command-line.ts';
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

test.each(commands.filter((command) => !command.arguments.some(({ required }) => required)))(
  'the parser reads each switch that a suggested $name has',
  ({ name, fields }) => {
    const switches = Object.entries(specs[name].options).filter(([, field]) => field.value === undefined);
    for (const [key, { description, negation }] of switches) {
      for (const value of [...(description ? [true] : []), ...(negation ? [false] : [])]) {
        const { input } = parseCommandLine(commandLine(name, { [key]: value }), commands);
        expect(input.options[fields[key].long ?? key], key).toBe(value);
      }
    }
    expect(parseCommandLine(commandLine(name, {}), commands).command.name).toBe(name);
  },
);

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
