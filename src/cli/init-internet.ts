// `init --internet`: reads the option, and offers a rehearsal or warns if it is absent.
import { askUser } from '../api/compose.ts';
import type { Internet } from '../convert/inventory/internet.ts';
import type { InventoryConversion } from '../convert/inventory/placement.ts';
import { fail, failure, ok, type Result } from '../core/errors/result.ts';
import { falseWords, trueWords } from '../core/manifest/value-readers.ts';
import { packagesEntry, parseDestination } from '../core/network/destinations.ts';
import { adviseOnOverlap, describeOverlap } from '../core/network/subnet-overlap.ts';
import { formatCommand } from '../ui/errors.ts';
import { type Invocation, usageError } from './command.ts';
import { listOption } from './options.ts';

const openWords = [...trueWords, '1', 'open', 'all', '*'];
const closedWords = [...falseWords, '0', 'closed', 'none', '[]'];
const risk = "the nodes can reach your real servers and services, with the project's real secrets";

/** Null if the option is absent. The entries have no logins. */
export function internetOption(invocation: Pick<Invocation, 'options'>): Result<Internet | null> {
  const values = new Set<string | boolean>();
  for (const text of listOption(invocation, 'internet')) {
    const unbracketed = text.toLowerCase().replace(/^\[(.+)\]$/u, '$1');
    for (const word of unbracketed.match(/[^\s,]+/gu) ?? ['']) {
      if (openWords.includes(word) || closedWords.includes(word)) {
        values.add(openWords.includes(word));
        continue;
      }
      // A URL may hold a password or a token.
      const option = /[@?]/u.test(text) ? '--internet' : `--internet ${JSON.stringify(word)}`;
      const parsed = parseDestination(word);
      if ('problem' in parsed) return usageError(`${option}: ${parsed.problem}`);
      if (word !== packagesEntry && !parsed.entry.includes('.'))
        return usageError(`${option}: expected packages, true, false or a full name such as download.example.org`);
      values.add(parsed.entry);
    }
  }
  const whole = [...values].find((value) => typeof value === 'boolean');
  if (whole === undefined) return ok(values.size === 0 ? null : [...values].map(String));
  return values.size === 1 ? ok(whole) : usageError(`--internet ${String(whole)} cannot be combined with other values`);
}

export async function offerRehearsal({ environment }: Invocation, list: readonly string[]): Promise<Result<boolean>> {
  const question = [
    `With full internet access, ${risk}. Local tasks can also change this computer.`,
    `  vm_internet: [${list.join(', ')}]`,
    '  vm_ansible: { local_tasks: false }',
    'Limit the nodes to these download hosts and skip such tasks, as --rehearsal does?',
  ].join('\n');
  const answer = await askUser(environment, question);
  return answer === null ? fail(failure('declined', { command: 'init', typed: null, expected: 'y' })) : ok(answer);
}

/** `--cidr` cannot move the nodes of a manifest that `init` leaves alone. */
export function overlapWarnings({ overlapping, exists }: InventoryConversion): readonly string[] {
  if (overlapping.length === 0) return [];
  if (exists) return [adviseOnOverlap(overlapping)];
  return [
    `${describeOverlap(overlapping)}. To move the nodes, repeat init with --cidr and an unused private /24 network`,
  ];
}

/** The command repeats the options that select the hosts and the files, because an edited manifest does not keep them. */
export function openLabWarning({ options, global, commandOptions }: Invocation): string {
  const repeated = ['from', 'file', 'limit', 'playbook'].flatMap((name) =>
    [options[name] ?? []].flat().flatMap((value) => [`--${name}`, String(value)]),
  );
  const command = formatCommand(['init', ...repeated, '--rehearsal'], {
    ...commandOptions,
    lab: global.lab ?? null,
  });
  return `${risk}. To allow only downloads and skip local tasks, run: ${command}`;
}
