// Reads the JSON of `ansible-inventory --list`. It holds decrypted secrets, so a problem quotes none of its values.
import * as z from 'zod';
import { parseJson } from '../../core/base/schema.ts';
import { shellQuote } from '../../core/base/text.ts';
import { hostEntryLimit } from '../../core/manifest/inventory.ts';
import { isMapping, type Options } from '../values.ts';
import { nestGroup } from './entries.ts';
import { Inventory } from './model.ts';

/** Ansible wraps the text that an inventory plugin has fetched. */
const text = z.union([
  z.string(),
  z.object({ __ansible_unsafe: z.string() }).transform((value) => value['__ansible_unsafe']),
]);
const names = z.array(text.refine((name) => name !== ''));
const mapping = z.record(z.string(), z.unknown());
const metaSchema = z.object({ hostvars: z.record(z.string(), mapping).default({}) }).default({ hostvars: {} });
const groupSchema = z.object({ hosts: names.default([]), children: names.default([]), vars: mapping.default({}) });

export function isListing(source: string): boolean {
  return !source.startsWith('#!') && /"_meta"\s*:\s*\{\s*"(?:hostvars|profile)"/u.test(source);
}

/** The command that converts an inventory which only Ansible can read. */
export function listingPipe(inventory: string): string {
  return `${shellQuote(['ansible-inventory', '-i', inventory, '--list'])} | paddock init --from -`;
}

/** Returns the inventory, or the problem. */
export function readListing(source: string, file: string): Inventory | string {
  if (source.trim() === '') return 'the input is empty. Check that ansible-inventory --list succeeds';
  if (source.includes('\0')) return 'expected UTF-8 text. Save the output of ansible-inventory --list in that encoding';
  const document = mapping.safeParse(parseJson(source.trim()));
  if (!document.success)
    return 'expected the complete and unedited JSON of ansible-inventory --list, without warnings and without --yaml';
  const { _meta: metadata, ...groups } = document.data;
  const meta = metaSchema.safeParse(metadata);
  if (!meta.success) return '_meta.hostvars must have a mapping for each host';
  const hostVariables = new Map(Object.entries(meta.data.hostvars));
  const [inventory, at] = [new Inventory(), { file, line: 0 }];
  for (const [name, body] of Object.entries(groups)) {
    // An inventory script may give a group as the list of its hosts.
    const group = groupSchema.safeParse(Array.isArray(body) ? { hosts: body } : body);
    if (!group.success)
      return `${name} must be a group with lists of names in hosts and children, as from ansible-inventory --list`;
    const { hosts, children, vars } = group.data;
    if (inventory.entryCount + hosts.length > hostEntryLimit)
      return `the inventory lists more than ${hostEntryLimit} hosts`;
    Object.assign(inventory.group(name).vars, readVariables(vars));
    for (const host of hosts) {
      inventory.addHost(host, name, inventory.hosts.has(host) ? {} : readVariables(hostVariables.get(host) ?? {}));
      inventory.locations.set(host, at);
    }
    for (const child of children) {
      inventory.group(child);
      const cycle = nestGroup(inventory, name, child, at);
      if (cycle !== null) return cycle.problem;
    }
  }
  return inventory;
}

/** Leaves out empty variables. A collection is a list with its JSON, and an encrypted value is null. */
function readVariables(variables: Options): Options {
  const set = Object.entries(variables).filter(([, value]) => value !== null);
  return Object.fromEntries(set.map(([name, value]) => [name, valueOf(value)]));
}

function valueOf(value: unknown): unknown {
  if (typeof value !== 'object') return value;
  if (isMapping(value) && '__ansible_vault' in value) return null;
  return text.safeParse(value).data ?? [JSON.stringify(value)];
}
