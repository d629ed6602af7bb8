// Reads and writes `vm_ansible`. Each reader returns undefined after reporting an error.
import * as z from 'zod';
import { failure } from '../errors/result.ts';
import type { AnsibleOptions } from '../provision/model.ts';
import { readLiteral } from './step-options.ts';
import { readPath } from './step-readers.ts';
import {
  childContext,
  falseWords,
  locateValue,
  type ReadContext,
  readBoolean,
  readFields,
  readList,
  trueWords,
} from './value-readers.ts';
import type { ValueSchemas } from './value-schemas.ts';
import { isNull, type YamlNode } from './yaml-tree.ts';

export const ansibleExample = '{ local_tasks: false, skip: [backup] }';
const tasks = { noun: 'a task or role', example: '[Announce the change, backup]' };
const files = { noun: 'a file', example: '[group_vars/all/vault.yml]' };

export function ansibleSchema({ boolean, oneOrMany, text, number }: ValueSchemas): z.ZodType {
  const names = oneOrMany(text.min(1).or(number));
  return z.strictObject({
    local_tasks: boolean
      .or(names)
      .describe('true, false, or the tasks and roles that may act on this computer')
      .optional(),
    skip: z.literal(false).or(names).describe('names of tasks and roles to skip, with * for any text').optional(),
    overrides: text.min(1).describe('directory whose files replace those of the project').optional(),
    real_vaults: boolean
      .or(names)
      .describe('true, false, or the files whose vaults a rehearsal may decrypt, with * for any text')
      .optional(),
  });
}

export function readAnsibleOptions(node: YamlNode, context: ReadContext): AnsibleOptions | undefined {
  const fields = ['local_tasks', 'skip', 'overrides', 'real_vaults'] as const;
  const found = readFields(node, context, { fields, required: [], example: ansibleExample });
  if (found === undefined) return undefined;
  const localTasks = found.local_tasks ? readSelection(found.local_tasks, childContext(context, '.local_tasks')) : null;
  const skip = found.skip ? readSkipped(found.skip, childContext(context, '.skip')) : [];
  const overrides = found.overrides ? readPath(found.overrides, childContext(context, '.overrides')) : null;
  const vaults = found.real_vaults
    ? readSelection(found.real_vaults, childContext(context, '.real_vaults'), files)
    : null;
  if (localTasks === undefined || skip === undefined || overrides === undefined || vaults === undefined)
    return undefined;
  return {
    ...(localTasks !== null && { localTasks }),
    ...(skip.length > 0 && { skip }),
    ...(overrides !== null && { overrides }),
    ...(vaults !== null && { realVaults: vaults }),
  };
}

/** `locate` converts a path that is relative to the manifest. */
export function writeAnsibleOptions(
  { localTasks, skip, overrides, realVaults }: AnsibleOptions,
  locate: (path: string) => string,
): object {
  return {
    ...(localTasks !== undefined && { local_tasks: localTasks }),
    ...(skip && { skip }),
    ...(overrides !== undefined && { overrides: locate(overrides) }),
    ...(realVaults && { real_vaults: realVaults === true || realVaults.map((path) => locate(path)) }),
  };
}

/** False gives an empty list. */
function readSelection(
  node: YamlNode,
  context: ReadContext,
  { noun, example } = tasks,
): true | readonly string[] | undefined {
  if (node.kind === 'scalar' && [...trueWords, ...falseWords].includes(node.text.toLowerCase())) {
    const selectsAll = readBoolean(node, context);
    return selectsAll === false ? [] : selectsAll;
  }
  if (node.kind === 'scalar' && !isNull(node)) {
    // readList would refuse Jinja in a single name.
    const name = readName(node, context, noun);
    return name === undefined ? undefined : [name];
  }
  const names = readList(node, context, { example, item: (item, inner) => readName(item, inner, noun) });
  return names && [...new Set(names)];
}

function readSkipped(node: YamlNode, context: ReadContext): readonly string[] | undefined {
  const names = readSelection(node, context);
  if (names !== true) return names;
  const expected = `names of tasks and roles, for example ${tasks.example}`;
  context.report(failure('wrong_type', { ...locateValue(node, context), expected }));
  return undefined;
}

/** A name is compared as text, so it may contain the Jinja of the task's own name. */
function readName(node: YamlNode, context: ReadContext, noun: string): string | undefined {
  if (node.kind === 'scalar' && !isNull(node) && node.text.trim() !== '')
    return readLiteral(node, { ...context, notify: () => undefined });
  const expected = `the name of ${noun}, in quotes if it has a colon or braces`;
  context.report(failure('wrong_type', { ...locateValue(node, context), expected }));
  return undefined;
}
