// Errors in a manifest, in four groups: the file, its YAML syntax, the inventory structure and variable values.
import { formatPosition, type Position } from '../base/primitives.ts';
import { shellQuote } from '../base/text.ts';
import type { FailureText, FailureTexts } from './classes.ts';
import { didYouMean } from './hints.ts';

export interface ManifestFailures
  extends ManifestFileFailures,
    ManifestYamlFailures,
    InventoryFailures,
    ManifestValueFailures {}

interface ManifestFileFailures {
  /** Lists the paths that were tried, and whether the user specified the path. */
  manifest_not_found: { readonly searchedPaths: readonly string[]; readonly isExplicit: boolean };
  manifest_not_regular: { readonly path: string; readonly kind: string };
  manifest_too_large: { readonly path: string; readonly bytes: number | null; readonly limit: number };
  manifest_unreadable: { readonly path: string; readonly code: string };
  manifest_not_utf8: { readonly path: string; readonly encoding: 'UTF-16' | 'UTF-32' | null };
  /** `at` is the position of the node that uses the file. */
  user_data_unreadable: {
    readonly at: Position;
    readonly node: string;
    readonly path: string;
    readonly problem: string;
  };
  /** The file is readable, but is not valid cloud-init user data. */
  user_data_refused: {
    readonly at: Position;
    readonly node: string;
    readonly path: string;
    readonly problem: string;
  };
}

interface ManifestYamlFailures {
  yaml_syntax: { readonly at: Position; readonly problem: string };
  control_character: { readonly at: Position; readonly code: number };
  tab_character: { readonly at: Position };
  merge_conflict_marker: { readonly at: Position };
  several_documents: { readonly at: Position };
  duplicate_key: { readonly at: Position; readonly key: string; readonly firstLine: number };
  unknown_alias: { readonly at: Position; readonly name: string };
  alias_cycle: { readonly at: Position; readonly name: string };
  key_not_text: { readonly at: Position };
  bad_merge_key: { readonly at: Position };
  expansion_too_large: { readonly at: Position; readonly limit: number };
  too_much_syntax: { readonly at: Position; readonly limit: number };
  merge_conflict: { readonly at: Position; readonly key: string; readonly firstLine: number };
  /** Validation stopped at the error limit, after `count` errors. */
  complaints_cut_short: { readonly at: Position; readonly count: number };
  nesting_too_deep: { readonly at: Position; readonly limit: number };
}

interface InventoryFailures {
  manifest_empty: { readonly at: Position };
  manifest_is_ini: { readonly at: Position };
  duplicate_address: {
    readonly at: Position;
    readonly host: string;
    readonly address: string;
    readonly holder: string;
  };
  not_a_mapping: { readonly at: Position; readonly what: string; readonly shown: string; readonly example: string };
  unknown_group_key: { readonly at: Position; readonly group: string; readonly key: string; readonly hint: string };
  group_cycle: { readonly at: Position; readonly groups: readonly string[] };
  host_range: { readonly at: Position; readonly host: string; readonly examples: readonly string[] };
  host_not_address: { readonly at: Position; readonly host: string; readonly hint: string };
  address_reserved: { readonly at: Position; readonly address: string; readonly why: string };
  address_not_private: { readonly at: Position; readonly address: string };
  subnet_taken_by_qemu: { readonly at: Position; readonly address: string };
  subnet_mixed: {
    readonly at: Position;
    readonly address: string;
    readonly subnet: string;
    readonly firstLine: number;
  };
  no_managed_hosts: { readonly at: Position; readonly skipped: number };
  too_many_hosts: { readonly at: Position; readonly count: number; readonly limit: number };
  duplicate_node_name: {
    readonly at: Position;
    readonly address: string;
    readonly name: string;
    readonly holder: string;
    readonly firstLine: number;
  };
  group_conflict: {
    readonly at: Position;
    readonly subject: string;
    readonly variable: string;
    readonly sides: readonly [ConflictSide, ConflictSide];
  };
  not_uniform: {
    readonly at: Position;
    readonly subject: string;
    readonly variable: string;
    readonly shown: string;
    readonly other: string;
    readonly otherShown: string;
  };
}

/** One of two conflicting assignments to a host's variable. */
export interface ConflictSide {
  /** `group lab` or `host entry in group lab`. */
  readonly where: string;
  readonly shown: string;
  readonly line: number;
}

/** Identifies an invalid value and its location. */
export interface ValueLocation {
  readonly at: Position;
  /** The node's name or address, `group lab`, or `all`. */
  readonly subject: string;
  /** `vm_mem`, or deeper: `vm_disks[0].size`. */
  readonly variable: string;
  /** The value as written, shortened. */
  readonly shown: string;
}

/** A valid value to suggest. */
interface Suggestion {
  readonly suggestion: string;
}

interface ManifestValueFailures {
  unknown_variable: {
    readonly at: Position;
    readonly subject: string;
    readonly variable: string;
    readonly nearest: string | null;
  };
  misplaced_variable: {
    readonly at: Position;
    readonly subject: string;
    readonly variable: string;
    readonly place: string;
  };
  wrong_type: ValueLocation & { readonly expected: string };
  ambiguous_scalar: ValueLocation & Suggestion;
  jinja_value: ValueLocation;
  tagged_value: ValueLocation & { readonly tag: string };
  out_of_range: ValueLocation & { readonly rule: string; readonly example: string };
  bad_size: ValueLocation & Suggestion;
  size_granularity: ValueLocation & Suggestion & { readonly multiple: string };
  bad_choice: ValueLocation & { readonly choices: readonly string[]; readonly nearest: string | null };
  bad_node_name: ValueLocation & { readonly rule: string };
  bad_user_name: ValueLocation & { readonly rule: string };
  bad_user_id: ValueLocation & { readonly rule: string };
  bad_address: ValueLocation & { readonly rule: string };
  bad_image: ValueLocation & { readonly rule: string };
  bad_version: ValueLocation & { readonly rule: string };
  version_conflict: ValueLocation & { readonly image: string };
  bad_path: ValueLocation & { readonly rule: string };
  forbidden_path: ValueLocation & { readonly folder: string };
  bad_disk_id: ValueLocation & { readonly id: string };
  duplicate_disk: ValueLocation & { readonly id: string; readonly other: string };
  disk_too_small: ValueLocation & Suggestion & { readonly fs: string };
  duplicate_share: ValueLocation & { readonly other: string };
  covering_share: ValueLocation & { readonly disk: string };
  too_many_disks: ValueLocation & { readonly limit: number };
  too_many_shares: ValueLocation & { readonly limit: number };
  bad_alias: ValueLocation & { readonly rule: string };
  duplicate_alias: ValueLocation & { readonly holder: string };
  bad_port_forward: ValueLocation & { readonly rule: string };
  duplicate_port: ValueLocation & { readonly holder: string };
  unknown_field: {
    readonly at: Position;
    readonly subject: string;
    readonly variable: string;
    readonly field: string;
    readonly fields: readonly string[];
    readonly nearest: string | null;
  };
  missing_field: {
    readonly at: Position;
    readonly subject: string;
    readonly variable: string;
    readonly field: string;
    readonly example: string;
  };
  admin_not_managed: ValueLocation & { readonly rule: string };
}

const manifestFileTexts = {
  manifest_not_found: {
    class: 'usage',
    left: 'nothing',
    message: (f) =>
      f.isExplicit
        ? `${f.searchedPaths.join()}: file not found`
        : `no manifest found: looked for ${f.searchedPaths.join(', ')}`,
    // `init` would not create the file that the user specified.
    next: (f) => (f.isExplicit ? [] : [['init']]),
  },
  manifest_not_regular: {
    class: 'usage',
    left: 'nothing',
    message: (f) => `${f.path}: is a ${f.kind}, but a manifest must be a regular file`,
  },
  manifest_too_large: {
    class: 'usage',
    left: 'nothing',
    message: (f) =>
      `${f.path}: the file${f.bytes === null ? '' : ` (${String(f.bytes)} bytes)`} exceeds the limit of ${String(f.limit)} bytes`,
  },
  manifest_unreadable: {
    class: 'usage',
    left: 'nothing',
    message: (f) => `${f.path}: cannot be read (${f.code})`,
  },
  manifest_not_utf8: {
    class: 'usage',
    left: 'nothing',
    message: (f) => `${f.path}: is ${f.encoding === null ? 'not UTF-8 text' : `${f.encoding} text`}. Save it as UTF-8`,
  },
  user_data_unreadable: {
    class: 'usage',
    left: 'nothing',
    message: (f) => `${formatPosition(f.at)}: ${f.node} vm_user_data = ${f.path}: ${f.problem}`,
  },
  user_data_refused: {
    class: 'usage',
    left: 'nothing',
    message: (f) => `${formatPosition(f.at)}: ${f.node} vm_user_data = ${f.path}: ${f.problem}`,
  },
} satisfies FailureTexts<ManifestFileFailures>;

const manifestYamlTexts = {
  yaml_syntax: positionedError((f) => f.problem),
  control_character: positionedError(
    (f) => `control character U+${f.code.toString(16).toUpperCase().padStart(4, '0')} is not allowed. Remove it`,
  ),
  tab_character: positionedError(() => 'tabs are not allowed in indentation. Use spaces'),
  merge_conflict_marker: positionedError(
    () =>
      'merge conflict marker. Resolve the conflict, then delete the lines that begin with <<<<<<<, ======= and >>>>>>>',
  ),
  several_documents: positionedError(() => 'a second YAML document starts here. Move it to a separate file'),
  duplicate_key: positionedError(
    (f) => `duplicate key ${f.key}, first defined on line ${String(f.firstLine)}. Remove one of them`,
  ),
  unknown_alias: positionedError((f) => `alias *${f.name} is undefined. Add the anchor &${f.name} to an earlier value`),
  alias_cycle: positionedError((f) => `alias *${f.name} is inside its own anchor &${f.name}, which creates a cycle`),
  key_not_text: positionedError(() => 'this key must be plain text, not a list, a mapping or a tagged value'),
  bad_merge_key: positionedError(
    () => 'a merge key (<<) takes a mapping or a list of mappings, for example <<: *defaults',
  ),
  merge_conflict: positionedError(
    (f) =>
      `this merge key (<<) and the one on line ${String(f.firstLine)} set different values for ${f.key}. Set ${f.key} explicitly, or use a single <<: [*a, *b], where the first wins`,
  ),
  complaints_cut_short: positionedError(
    (f) => `validation stopped here after ${String(f.count)} errors. Fix them first`,
  ),
  expansion_too_large: positionedError((f) => `more than ${String(f.limit)} YAML nodes after expanding aliases`),
  too_much_syntax: positionedError((f) => `the file has more than ${String(f.limit)} YAML tokens`),
  nesting_too_deep: positionedError((f) => `more than ${String(f.limit)} levels of nesting`),
} satisfies FailureTexts<ManifestYamlFailures>;

const inventoryTexts = {
  manifest_empty: positionedError(() => 'the manifest is empty. Add all: with at least one host'),
  manifest_is_ini: positionedError(
    (f) =>
      `this is an INI inventory, and Paddock reads YAML. Convert it with: ansible-inventory -i ${f.at.file === '<stdin>' ? 'FILE' : shellQuote([f.at.file])} --list -y --export > converted.yml`,
  ),
  duplicate_address: positionedError(
    (f) =>
      `host ${f.host}: ${f.holder} also has the address ${f.address}; change one address, or set vm_skip: true on one host`,
  ),
  not_a_mapping: positionedError((f) => `${f.what} = ${f.shown}: expected a mapping, for example ${f.example}`),
  unknown_group_key: positionedError((f) => `group ${f.group}: unknown key ${f.key}; ${f.hint}`),
  group_cycle: positionedError((f) => `groups contain each other: ${f.groups.join(' > ')}`),
  host_range: positionedError(
    (f) => `host ${f.host}: the range is malformed, empty or too large; valid examples: ${f.examples.join(', ')}`,
  ),
  host_not_address: positionedError((f) => `host ${f.host}: not an IPv4 address; ${f.hint}`),
  address_reserved: positionedError((f) => `host ${f.address}: ${f.why}. Use an address from .2 to .254`),
  address_not_private: positionedError(
    (f) =>
      `host ${f.address}: not a private address. Use 10.x.x.x, 172.16–31.x.x or 192.168.x.x, for example 10.10.10.10`,
  ),
  subnet_taken_by_qemu: positionedError(
    (f) => `host ${f.address}: 10.0.2.0/24 belongs to QEMU's user network. Use another /24, for example 10.10.10.0/24`,
  ),
  subnet_mixed: positionedError(
    (f) =>
      `host ${f.address}: outside ${f.subnet}, the subnet of the first host (line ${String(f.firstLine)}). All nodes must be in one /24`,
  ),
  no_managed_hosts: positionedError((f) =>
    f.skipped === 0
      ? 'no hosts: add one, for example hosts: { 10.10.10.10: }'
      : `no managed hosts: vm_skip is true for ${f.skipped === 1 ? 'the only host' : `all ${String(f.skipped)} hosts`}`,
  ),
  too_many_hosts: positionedError((f) => `${String(f.count)} managed hosts, but the limit is ${String(f.limit)}`),
  duplicate_node_name: positionedError(
    (f) =>
      `host ${f.address}: the name ${f.name} is already used by ${f.holder} on line ${String(f.firstLine)}. Choose a unique name`,
  ),
  group_conflict: positionedError(
    (f) =>
      `${f.subject} ${f.variable}: ${f.sides.map((side) => `${side.where} sets ${side.shown} (line ${String(side.line)})`).join(', ')}, and neither takes precedence. Remove one, or set the variable on the host`,
  ),
  not_uniform: positionedError(
    (f) =>
      `${f.subject} ${f.variable} = ${f.shown}: must be the same for all nodes, but ${f.other} has ${f.otherShown}. Set it once in all.vars`,
  ),
} satisfies FailureTexts<InventoryFailures>;

const manifestValueTexts = {
  unknown_variable: positionedError((f) => `${f.subject} ${f.variable}: unknown variable${didYouMean(f.nearest)}`),
  misplaced_variable: positionedError((f) => `${f.subject} ${f.variable}: belongs in ${f.place}`),
  wrong_type: valueError((f) => `expected ${f.expected}`),
  ambiguous_scalar: valueError((f) => `YAML 1.1 and 1.2 read this differently. Write ${f.suggestion}`),
  jinja_value: valueError(() => 'templates are not evaluated here. Use a literal value'),
  tagged_value: valueError((f) => `the tag ${f.tag} is not accepted here. Use an untagged value`),
  out_of_range: valueError((f) => `${f.rule}, for example ${f.example}`),
  bad_size: valueError((f) => `invalid size. Use ${f.suggestion}`),
  size_granularity: valueError((f) => `must be a multiple of ${f.multiple}, for example ${f.suggestion}`),
  bad_choice: valueError((f) => `expected one of ${f.choices.join(', ')}${didYouMean(f.nearest)}`),
  bad_node_name: valueError((f) => f.rule),
  bad_user_name: valueError((f) => f.rule),
  bad_user_id: valueError((f) => f.rule),
  bad_address: valueError((f) => f.rule),
  bad_image: valueError((f) => f.rule),
  bad_version: valueError((f) => f.rule),
  version_conflict: valueError(
    (f) => `vm_image = ${f.image} already selects a version. Remove vm_version or change vm_image`,
  ),
  bad_path: valueError((f) => f.rule),
  forbidden_path: valueError(
    (f) => `${f.folder} is reserved for the guest system. Use another directory, for example /data`,
  ),
  bad_disk_id: valueError(() => 'a disk path cannot end in a space; remove it'),
  duplicate_disk: valueError(
    (f) => `has the same disk ID (${f.id}) as ${f.other} on this node. Change one of the paths`,
  ),
  disk_too_small: valueError((f) => `too small for ${f.fs}, which needs at least ${f.suggestion}`),
  duplicate_share: valueError((f) => `${f.other} is already mounted at this path`),
  covering_share: valueError((f) => `the share would hide the data disk ${f.disk}. Mount it beside or inside the disk`),
  too_many_disks: valueError((f) => `a node can have at most ${String(f.limit)} data disks`),
  too_many_shares: valueError((f) => `a node can have at most ${String(f.limit)} shares`),
  bad_alias: valueError((f) => f.rule),
  duplicate_alias: valueError((f) => `already ${f.holder}. Names and aliases must be unique`),
  bad_port_forward: valueError((f) => f.rule),
  duplicate_port: valueError((f) => `the host port is already forwarded by ${f.holder}`),
  unknown_field: positionedError(
    (f) =>
      `${f.subject} ${f.variable}: unknown field ${f.field}${didYouMean(f.nearest)}; fields are ${f.fields.join(', ')}`,
  ),
  missing_field: positionedError(
    (f) => `${f.subject} ${f.variable}: field ${f.field} is missing, for example ${f.example}`,
  ),
  admin_not_managed: valueError((f) => f.rule),
} satisfies FailureTexts<ManifestValueFailures>;

export const manifestTexts = {
  ...manifestFileTexts,
  ...manifestYamlTexts,
  ...inventoryTexts,
  ...manifestValueTexts,
} satisfies FailureTexts<ManifestFailures>;

/** A usage error with the prefix `FILE:LINE:COLUMN`. */
function positionedError<F extends { readonly at: Position }>(problem: (fields: F) => string): FailureText<F> {
  return { class: 'usage', left: 'nothing', message: (f) => `${formatPosition(f.at)}: ${problem(f)}` };
}

/** A positioned error that also shows the node, the variable and the value as written. */
function valueError<F extends ValueLocation>(problem: (fields: F) => string): FailureText<F> {
  return positionedError((f) => `${f.subject} ${f.variable} = ${f.shown}: ${problem(f)}`);
}
