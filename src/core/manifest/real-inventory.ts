// Tells an inventory of real servers, which `init --from` converts, from a manifest with a mistake.
import type { Position } from '../base/primitives.ts';
import { messageWithoutPosition } from '../errors/catalog.ts';
import type { Failed, Failure, Reason } from '../errors/result.ts';
import type { Notice } from './diagnostics.ts';
import type { Manifest } from './inventory.ts';

/** The refusals that a conversion removes. */
const convertibleReasons: ReadonlySet<Reason> = new Set<Reason>([
  'manifest_is_ini',
  'host_not_address',
  'address_not_private',
  'address_reserved',
  'subnet_taken_by_qemu',
  'subnet_mixed',
  'duplicate_address',
  'duplicate_node_name',
  'too_many_hosts',
]);

interface Source {
  /** As the user named it. */
  readonly file: string;
  /** Null for stdin. */
  readonly path: string | null;
  readonly text: string;
}

/** Makes the refusal of such an inventory suggest its conversion. `parsed` is absent if the file is no YAML inventory. */
export function suggestConversion(refusal: Failed, { file, path, text }: Source, parsed?: Manifest): Failed {
  if (/(?:^|\/)paddock\.ya?ml$/u.test(file)) return refusal;
  // A conversion would drop the settings of a file that was written for Paddock.
  if (parsed !== undefined && (standsInForServers(parsed) || sets(parsed, 'vm_provision'))) return refusal;
  if (!refusal.failures.some(isConvertible) && !(parsed === undefined && isHostList(text))) return refusal;
  const convertFrom = path === null ? 'FILE' : file;
  return { ...refusal, failures: refusal.failures.map((each) => ({ ...each, convertFrom })) };
}

/** True if the manifest itself sets `vm_address`. The vars files beside it were then written for real servers. */
export function standsInForServers(manifest: Manifest): boolean {
  return sets(manifest, 'vm_address');
}

/** The warning that replaces an error in the vars files of real servers. */
export function ignoredValue(error: Failure & { readonly at: Position }): Notice {
  const problem = messageWithoutPosition(error);
  return { level: 'warning', reason: 'ignored_value', at: error.at, message: `ignored for the lab: ${problem}` };
}

function sets({ groups, hosts }: Manifest, variable: string): boolean {
  return [...groups.values(), ...hosts].some(({ vars }) =>
    vars.some(({ name, value, isVarsFile }) => name === variable && value !== undefined && !isVarsFile),
  );
}

function isConvertible(failure: Failure): boolean {
  return failure.reason === 'bad_node_name' ? failure.variable !== 'nodename' : convertibleReasons.has(failure.reason);
}

/** An INI inventory without sections or variables, such as `web[1:3]:2222`. */
function isHostList(text: string): boolean {
  const lines = text.split('\n').map((line) => line.replace(/[#;].*/su, '').trim());
  const hosts = lines.filter((line) => line !== '');
  return hosts.length > 0 && hosts.every((line) => /^\w[\w.:[\]-]*(?<!:)$/u.test(line));
}
