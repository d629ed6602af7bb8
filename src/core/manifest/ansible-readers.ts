// The value type of `vm_ansible`, and its form in the saved manifest.
import * as z from 'zod';
import type { AnsibleOptions } from '../provision/model.ts';
import { path, templateText } from './step-options.ts';
import { boolean, booleanWords, numberSchema, textSchema } from './value-readers.ts';
import { mapping, oneOrMany, shared, unlessEmpty, ValueType, withoutUnset } from './value-type.ts';
import { isNull } from './yaml-tree.ts';

export const ansibleExample = '{ local_tasks: false, skip: [backup] }';
const tasksExample = '[Announce the change, backup]';

const namesSchema = shared(() => oneOrMany(textSchema().min(1).or(numberSchema())));

/** True, or a list of names. False gives an empty list. */
function selection(noun: string, example: string): ValueType<true | readonly string[]> {
  // A name is compared as text, so it may contain the Jinja of the task's own name.
  const name = new ValueType(namesSchema, (input) => {
    const { node } = input;
    if (node.kind === 'scalar' && !isNull(node) && node.text.trim() !== '') return templateText.read(input);
    return input.reject('wrong_type', { expected: `the name of ${noun}, in quotes if it has a colon or braces` });
  });
  const several = name.list({ example }).refine((names) => [...new Set(names)]);
  // A list would refuse Jinja in a single name.
  const names = name.refine((only) => [only]).or(several, ({ node }) => node.kind !== 'scalar' || isNull(node));
  const all = boolean.refine((selectsAll) => selectsAll || []);
  return all.or(names.withSchema(namesSchema), (input) => !input.isWord(booleanWords));
}

const tasks = selection('a task or role', tasksExample);
const vaultFiles = selection('a file', '[group_vars/all/vault.yml]');
const directory = path.withSchema(() => textSchema().min(1));

const skippedTasks = tasks
  .withSchema(() => z.literal(false).or(namesSchema()))
  .refine((names, input) => {
    const expected = `names of tasks and roles, for example ${tasksExample}`;
    return names === true ? input.reject('wrong_type', { expected }) : names;
  });

const ansibleFields = {
  local_tasks: tasks.optional('true, false, or the tasks and roles that may act on this computer'),
  skip: skippedTasks.optional('names of tasks and roles to skip, with * for any text'),
  overrides: directory.optional('directory whose files replace those of the project'),
  real_vaults: vaultFiles.optional(
    'true, false, or the files whose vaults a rehearsal may decrypt, with * for any text',
  ),
};

export const ansibleOptions = mapping(
  { fields: ansibleFields, example: ansibleExample },
  ({ local_tasks: localTasks, skip, overrides, real_vaults: realVaults }): AnsibleOptions =>
    withoutUnset({ localTasks, skip: unlessEmpty(skip), overrides, realVaults }),
);

/** `locate` converts a path that is relative to the manifest. */
export function writeAnsibleOptions(options: AnsibleOptions, locate: (path: string) => string): object {
  const { localTasks, skip, overrides, realVaults } = options;
  return withoutUnset({
    local_tasks: localTasks,
    skip,
    overrides: overrides && locate(overrides),
    real_vaults: realVaults === true || realVaults?.map((each) => locate(each)),
  });
}
