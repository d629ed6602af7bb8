// Errors in a manifest, in four groups: the file, its YAML syntax, the inventory structure and variable values.
import { formatPosition, type Position } from '../base/primitives.ts';
import type { FailureText, FailureTexts } from './classes.ts';
import { didYouMean } from './hints.ts';

export interface ManifestFailures
  extends ManifestFileFailures,
    ManifestYamlFailures,
    InventoryFailures,
    ManifestValueFailures {}

interface ManifestFileFailures {
  /** Lists the paths that were tried, and whether the user specified the path. */
  manifest_not_found: {
    readonly searchedPaths: readonly string[];
    readonly isExplicit: boolean;
    /** The normalized value of `--image`. */
    readonly imageOverride?: string;
  };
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

export interface LookAlikeCharacter {
  readonly code: number;
  readonly name: string;
  /** The ASCII text that was probably meant. Empty if the character should be removed, null if it is unknown. */
  readonly ascii: string | null;
}

interface ManifestYamlFailures {
  yaml_syntax: { readonly at: Position; readonly problem: string };
  control_character: { readonly at: Position; readonly code: number };
  look_alike_character: { readonly at: Position } & LookAlikeCharacter;
  markdown_fence: { readonly at: Position; readonly fence: string };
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
  manifest_is_vagrantfile: { readonly at: Position };
  duplicate_address: {
    readonly at: Position;
    readonly host: string;
    readonly address: string;
    readonly holder: string;
  };
  not_a_mapping:
    | { readonly at: Position; readonly what: string; readonly shown: string; readonly example: string }
    | { readonly at: Position; readonly isEncrypted: true };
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
  bad_raw_disk: ValueLocation & { readonly rule: string };
  bad_mount_option: ValueLocation & { readonly rule: string };
  duplicate_disk: ValueLocation & { readonly id: string; readonly other: string };
  disk_too_small: ValueLocation & Suggestion & { readonly fs: string };
  duplicate_share: ValueLocation & { readonly other: string };
  mixed_share_transports: ValueLocation & { readonly virtiofs: string; readonly nineP: string };
  covering_share: ValueLocation & { readonly disk: string };
  too_many_disks: ValueLocation & { readonly limit: number };
  too_many_shares: ValueLocation & { readonly limit: number };
  bad_alias: ValueLocation & { readonly rule: string };
  duplicate_alias: ValueLocation & { readonly holder: string };
  bad_nic: ValueLocation & { readonly rule: string };
  duplicate_nic_value: ValueLocation & { readonly holder: string };
  bad_domain: ValueLocation & { readonly rule: string };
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
    explanation:
      'There is no manifest at the given path or in the default locations. Select one with -f, or create one.',
    commands: ['init'],
  },
  manifest_not_regular: {
    class: 'usage',
    left: 'nothing',
    message: (f) => `${f.path}: is a ${f.kind}, but a manifest must be a regular file`,
    explanation: 'The manifest path is a directory or a special file. Pass a regular file to -f.',
  },
  manifest_too_large: {
    class: 'usage',
    left: 'nothing',
    message: (f) =>
      `${f.path}: the file${f.bytes === null ? '' : ` (${f.bytes} bytes)`} exceeds the limit of ${f.limit} bytes`,
    explanation: 'The manifest exceeds the size limit. Check that -f names the right file.',
  },
  manifest_unreadable: {
    class: 'usage',
    left: 'nothing',
    message: (f) => `${f.path}: cannot be read (${f.code})`,
    explanation: 'The manifest cannot be read. Check its permissions and those of its directory.',
  },
  manifest_not_utf8: {
    class: 'usage',
    left: 'nothing',
    message: (f) => `${f.path}: is ${f.encoding === null ? 'not UTF-8 text' : `${f.encoding} text`}. Save it as UTF-8`,
    explanation: 'The manifest is not UTF-8 text. Save it as UTF-8.',
  },
  user_data_unreadable: {
    class: 'usage',
    left: 'nothing',
    message: (f) => `${formatPosition(f.at)}: ${f.node} vm_user_data = ${f.path}: ${f.problem}`,
    explanation: 'The vm_user_data file cannot be read. Check its path and permissions.',
  },
  user_data_refused: {
    class: 'usage',
    left: 'nothing',
    message: (f) => `${formatPosition(f.at)}: ${f.node} vm_user_data = ${f.path}: ${f.problem}`,
    explanation: 'The vm_user_data file is not cloud-init user data that Paddock accepts.',
  },
} satisfies FailureTexts<ManifestFileFailures>;

const manifestYamlTexts = {
  yaml_syntax: {
    ...positionedError((f) => f.problem),
    explanation: 'The file is not valid YAML. Check the indentation and quoting at the reported position.',
  },
  control_character: {
    ...positionedError((f) => `control character ${formatCodePoint(f.code)} is not allowed. Remove it`),
    explanation: 'The file contains a control character that YAML forbids. Remove it.',
  },
  look_alike_character: {
    ...positionedError((f) => describeLookAlike(f)),
    explanation:
      'A character is invisible or only looks like ASCII, as in text pasted from a web page or a document. Retype it.',
    details: ["Such characters are allowed in comments and in the values of other tools' variables."],
  },
  markdown_fence: {
    ...positionedError((f) => `${f.fence} is a Markdown code fence, not YAML. Delete this line`),
    explanation: 'The file contains the fence of a Markdown code block. Keep only the text between the fences.',
  },
  tab_character: {
    ...positionedError(() => 'tabs are not allowed in indentation. Use spaces'),
    explanation: 'A line is indented with a tab. Use spaces.',
  },
  merge_conflict_marker: {
    ...positionedError(
      () =>
        'merge conflict marker. Resolve the conflict, then delete the lines that begin with <<<<<<<, ======= and >>>>>>>',
    ),
    explanation: 'The file contains an unresolved version control conflict. Resolve it and delete the markers.',
  },
  several_documents: {
    ...positionedError(() => 'a second YAML document starts here. Move it to a separate file'),
    explanation: 'The file contains several YAML documents. Keep one per file.',
  },
  duplicate_key: {
    ...positionedError((f) => `duplicate key ${f.key}, first defined on line ${f.firstLine}. Remove one of them`),
    explanation: 'A mapping has the same key twice. Remove one of them.',
  },
  unknown_alias: {
    ...positionedError(
      (f) =>
        `alias *${f.name} is undefined. ${f.name.startsWith('.') ? `Put a pattern in quotes: '*${f.name}'` : `Add the anchor &${f.name} to an earlier value`}`,
    ),
    explanation: 'A YAML alias has no matching anchor. Define the anchor before the alias.',
  },
  alias_cycle: {
    ...positionedError((f) => `alias *${f.name} is inside its own anchor &${f.name}, which creates a cycle`),
    explanation: 'A YAML alias is inside the value that it refers to. Move it out of that value.',
  },
  key_not_text: {
    ...positionedError(() => 'this key must be plain text, not a list, a mapping or a tagged value'),
    explanation: 'A key is a list, a mapping or a tagged value. Use plain text.',
  },
  bad_merge_key: {
    ...positionedError(() => 'a merge key (<<) takes a mapping or a list of mappings, for example <<: *defaults'),
    explanation: 'The value of a YAML merge key must be a mapping or a list of mappings.',
  },
  merge_conflict: {
    ...positionedError(
      (f) =>
        `this merge key (<<) and the one on line ${f.firstLine} set different values for ${f.key}. Set ${f.key} explicitly, or use a single <<: [*a, *b], where the first wins`,
    ),
    explanation: 'Two YAML merge keys give one key different values. Set that key explicitly.',
  },
  complaints_cut_short: {
    ...positionedError((f) => `validation stopped here after ${f.count} errors. Fix them first`),
    explanation: 'Validation stopped at the error limit. Fix the reported errors and validate again.',
  },
  expansion_too_large: {
    ...positionedError((f) => `more than ${f.limit} YAML nodes after expanding aliases`),
    explanation: 'The YAML aliases expand to too many values. Use group variables to share settings.',
  },
  too_much_syntax: {
    ...positionedError((f) => `the file has more than ${f.limit} YAML tokens`),
    explanation: 'The file has too many YAML tokens. Move large values that Paddock does not need elsewhere.',
    details: ['A file can have up to 1.6 million YAML tokens.'],
  },
  nesting_too_deep: {
    ...positionedError((f) => `more than ${f.limit} levels of nesting`),
    explanation: 'The YAML exceeds the nesting limit. Flatten it.',
    details: ['A file can have up to 64 levels of nesting.'],
  },
} satisfies FailureTexts<ManifestYamlFailures>;

const addressAdvice = '. If the host is a real server, give its node a vm_address';

const inventoryTexts = {
  manifest_empty: {
    ...positionedError(() => 'the manifest is empty. Add all: with at least one host'),
    explanation: 'The manifest is empty. Add the group all with at least one host.',
  },
  manifest_is_ini: {
    ...positionedError(
      ({ at }) =>
        `this is ${at.file.endsWith('.cfg') ? 'an Ansible configuration' : 'an INI inventory'}, but a manifest is YAML, as in all: { hosts: { web: { vm_address: 10.10.10.10 } } }`,
    ),
    explanation: 'The file is an INI inventory or an ansible.cfg. Convert it to a manifest once, with init --from.',
    commands: ['init --from FILE'],
  },
  manifest_is_vagrantfile: {
    ...positionedError(() => 'this is a Vagrantfile, and Paddock reads YAML. Convert it to a manifest first'),
    next: ({ at }) => [['init', '--from', at.file === '<stdin>' ? 'FILE' : at.file]],
    explanation: 'The file is a Vagrantfile. Convert it to a manifest once, with init --from.',
    commands: ['init --from Vagrantfile'],
  },
  duplicate_address: {
    ...positionedError(
      (f) =>
        `host ${f.host}: ${f.holder} also has the address ${f.address}; give one host another vm_address, or set vm_skip: true on one host`,
    ),
    explanation: 'Two hosts have the same address. Change one, or set vm_skip: true on it.',
  },
  not_a_mapping: {
    ...positionedError((f) =>
      'isEncrypted' in f
        ? 'this file is encrypted with Ansible Vault, and Paddock decrypts nothing. List its hosts in paddock.yml, each with a vm_address. A playbook step can still read this file with args: [-i, FILE]'
        : `${f.what} = ${f.shown}: expected a mapping, for example ${f.example}`,
    ),
    explanation: 'A part of the inventory must be a mapping but has another type. Check its colons and indentation.',
  },
  unknown_group_key: {
    ...positionedError((f) => `group ${f.group}: unknown key ${f.key}; ${f.hint}`),
    explanation: 'A group has a key other than hosts, vars and children. Check its spelling and indentation.',
    details: [
      'Top-level keys are groups, except for a key that only holds YAML anchors.',
      'hosts and children take a mapping or a single name. A host in no group but all belongs to ungrouped.',
    ],
  },
  group_cycle: {
    ...positionedError((f) => `groups contain each other: ${f.groups.join(' > ')}`),
    explanation: 'A group contains itself through its children. Remove one of those entries.',
  },
  host_range: {
    ...positionedError(
      (f) => `host ${f.host}: the range is malformed, empty or too large; valid examples: ${f.examples.join(', ')}`,
    ),
    explanation: 'A host range is malformed, empty or too large. A valid example is 10.10.10.[11:13].',
    details: ['One host pattern can name up to 4,096 hosts.'],
  },
  host_not_address: {
    ...positionedError((f) => `host ${f.host}: not an IPv4 address; ${f.hint}`),
    explanation:
      'A host has no IPv4 address. Use an address as its key, in ansible_host or in vm_address, or set vm_skip: true.',
    details: [
      'Paddock does not look up host names in DNS, and does not evaluate Jinja or decrypt a value in ansible_host.',
    ],
  },
  address_reserved: {
    ...positionedError((f) => `host ${f.address}: ${f.why}. Use an address from .2 to .254${addressAdvice}`),
    explanation: 'A host has a reserved address. Use an address from .2 to .254.',
  },
  address_not_private: {
    ...positionedError(
      (f) =>
        `host ${f.address}: not a private address. Use 10.x.x.x, 172.16–31.x.x or 192.168.x.x, for example 10.10.10.10${addressAdvice}`,
    ),
    explanation: 'A host address must be in 10.0.0.0/8, 172.16.0.0/12 or 192.168.0.0/16.',
  },
  subnet_taken_by_qemu: {
    ...positionedError(
      (f) =>
        `host ${f.address}: 10.0.2.0/24 belongs to QEMU's user network. Use another /24, for example 10.10.10.0/24${addressAdvice}`,
    ),
    explanation: 'QEMU uses 10.0.2.0/24 for its own network. Choose another subnet.',
  },
  subnet_mixed: {
    ...positionedError(
      (f) =>
        `host ${f.address}: outside ${f.subnet}, the subnet of the first host (line ${f.firstLine}). All nodes must be in one /24${addressAdvice}`,
    ),
    explanation: 'The nodes are in different subnets. Put them all in one /24.',
  },
  no_managed_hosts: {
    ...positionedError((f) =>
      f.skipped === 0
        ? 'no hosts: add one, for example hosts: { 10.10.10.10: }'
        : `no managed hosts: vm_skip is true for ${f.skipped === 1 ? 'the only host' : `all ${f.skipped} hosts`}`,
    ),
    explanation: 'The manifest has no hosts, or all are skipped. Add a host or remove vm_skip.',
  },
  too_many_hosts: {
    ...positionedError((f) => `${f.count} managed hosts, but the limit is ${f.limit}`),
    explanation: 'The manifest has more nodes than a lab supports. Skip some with vm_skip, or split the lab.',
  },
  duplicate_node_name: {
    ...positionedError(
      (f) =>
        `host ${f.address}: the name ${f.name} is already used by ${f.holder} on line ${f.firstLine}. Choose a unique name`,
    ),
    explanation: 'Two hosts have the same node name. Rename one.',
  },
  group_conflict: {
    ...positionedError(
      (f) =>
        `${f.subject} ${f.variable}: ${f.sides.map((side) => `${side.where} sets ${side.shown} (line ${side.line})`).join(', ')}, and neither takes precedence. Remove one, or set the variable on the host`,
    ),
    explanation:
      'Two assignments of equal precedence give a host different values. Remove one, or set the variable on the host.',
  },
  not_uniform: {
    ...positionedError(
      (f) =>
        `${f.subject} ${f.variable} = ${f.shown}: must be the same for all nodes, but ${f.other} has ${f.otherShown}. Set it once in all.vars`,
    ),
    explanation: 'A lab-wide variable differs between nodes. Set it once in all.vars.',
  },
} satisfies FailureTexts<InventoryFailures>;

/** Directories that the guest or Paddock needs. Nothing may be mounted at, below or above them. */
export const systemDirectories: readonly string[] = [
  '/etc',
  '/usr',
  '/var/lib/paddock',
  '/var/lock',
  '/var/run',
  '/bin',
  '/boot',
  '/dev',
  '/lib',
  '/lib64',
  '/proc',
  '/run',
  '/sbin',
  '/sys',
];

const manifestValueTexts = {
  unknown_variable: {
    ...positionedError((f) => `${f.subject} ${f.variable}: unknown variable${didYouMean(f.nearest)}`),
    explanation: 'A variable looks like a Paddock setting but is not one. Check its spelling.',
  },
  misplaced_variable: {
    ...positionedError((f) => `${f.subject} ${f.variable}: belongs in ${f.place}`),
    explanation:
      'A variable is at the wrong level of the manifest. Check its indentation, and move it to the place that the error names.',
  },
  wrong_type: {
    ...valueError((f) => `expected ${f.expected}`),
    explanation: 'A value has the wrong type, such as a list instead of a number.',
  },
  ambiguous_scalar: {
    ...valueError((f) => `YAML 1.1 and 1.2 read this differently. Write ${f.suggestion}`),
    explanation:
      'YAML 1.1 and 1.2 read the value differently, so Ansible and Paddock could disagree. Use the spelling that the error shows.',
  },
  jinja_value: {
    ...valueError(() => 'Jinja is not evaluated here. Use a literal value'),
    explanation: 'A variable that Paddock reads contains a Jinja expression. Use a literal value.',
  },
  tagged_value: {
    ...valueError((f) => `the tag ${f.tag} is not accepted here. Use an untagged value`),
    explanation: 'A variable that Paddock reads has a YAML tag, such as !vault. Use an untagged value.',
  },
  out_of_range: {
    ...valueError((f) => `${f.rule}, for example ${f.example}`),
    explanation: 'A value is outside the range that its variable allows.',
  },
  bad_size: {
    ...valueError((f) => `invalid size. Use ${f.suggestion}`),
    explanation: 'A size cannot be parsed. Write a number and a unit, such as 4GiB.',
  },
  size_granularity: {
    ...valueError((f) => `must be a multiple of ${f.multiple}, for example ${f.suggestion}`),
    explanation: 'A size is not a multiple of the required unit. Round it as the error suggests.',
    details: [
      'Memory is a multiple of 2 MiB, and a disk is a multiple of 512 bytes.',
      'Fractions and decimal sizes are rounded up, so 4GB of memory is 3816 MiB.',
    ],
  },
  bad_choice: {
    ...valueError((f) => `expected one of ${f.choices.join(', ')}${didYouMean(f.nearest)}`),
    explanation: 'A value is not among the choices for its variable. The error lists them.',
  },
  bad_node_name: {
    ...valueError((f) => f.rule),
    explanation: 'A node name cannot be used as a host name. The error states the rule.',
  },
  bad_user_name: {
    ...valueError((f) => f.rule),
    explanation: 'The guest user name is malformed or reserved. Choose another name.',
  },
  bad_user_id: {
    ...valueError((f) => f.rule),
    explanation: 'The numeric ID cannot be used for the guest user. The error states the rule.',
  },
  bad_address: {
    ...valueError((f) => f.rule),
    explanation: 'A value is not a valid IPv4 address, such as 10.10.10.10.',
  },
  bad_image: {
    ...valueError((f) => f.rule),
    explanation: 'The value of vm_image is not a well-formed image selector.',
  },
  bad_version: {
    ...valueError((f) => f.rule),
    explanation: 'The value of vm_version is not a well-formed image version.',
  },
  version_conflict: {
    ...valueError((f) => `vm_image = ${f.image} already selects a version. Remove vm_version or change vm_image`),
    explanation: 'Both vm_image and vm_version select a version. Keep only one selection.',
  },
  bad_path: {
    ...valueError((f) => f.rule),
    explanation: 'A path in the manifest is malformed. The error states the rule.',
    details: ['A mount point cannot contain .. or control characters, or end in a space. A trailing slash is dropped.'],
  },
  forbidden_path: {
    ...valueError((f) => `${f.folder} is reserved for the guest system. Use another directory, for example /data`),
    explanation: 'A mount point is reserved for the guest system. Use another directory, such as /data.',
    details: [
      'Disks and shares cannot be mounted at /, /home, a home directory or its .ssh. Other paths inside a home directory are allowed.',
      `Paths at, above or below these directories are refused, except for paths below /usr/local: ${systemDirectories.toSorted().join(', ')}.`,
    ],
  },
  bad_disk_id: {
    ...valueError(() => 'a disk path cannot end in a space; remove it'),
    explanation: 'A disk path ends in a space. Remove it.',
  },
  bad_raw_disk: {
    ...valueError((f) => f.rule),
    explanation:
      'A raw disk needs fs: none and a valid name, and has no path. Every other disk has a path and no name.',
  },
  bad_mount_option: {
    ...valueError((f) => f.rule),
    explanation: 'A data disk has a mount option that Paddock does not support for its file system.',
    details: [
      'The general flags, such as noatime, and the tuning and quota options of ext4 and XFS are supported.',
      'Options that skip the journal, name another device or change the boot are not, such as norecovery, bind, noauto and x-systemd.*.',
    ],
  },
  duplicate_disk: {
    ...valueError((f) => `has the same disk ID (${f.id}) as ${f.other} on this node. Change one of the paths or names`),
    explanation: 'Two disks on a node have the same disk ID. Change the path or name of one.',
    details: ['Simple paths that differ only in / and -, such as /pg/wal and /pg-wal, have the same disk ID.'],
  },
  disk_too_small: {
    ...valueError((f) => `too small for ${f.fs}, which needs at least ${f.suggestion}`),
    explanation: 'A data disk is too small for its file system. Increase its size.',
  },
  duplicate_share: {
    ...valueError((f) => `${f.other} is already mounted at this path`),
    explanation: 'The mount point of a share is already in use on the node. Choose another.',
  },
  mixed_share_transports: {
    ...valueError(
      (f) =>
        `${f.virtiofs} selects virtiofs and ${f.nineP} selects 9p, but all shares of a node use the same transport. Remove one of the two keys`,
    ),
    explanation: 'All shares of a node use the same transport. Select only one.',
  },
  covering_share: {
    ...valueError((f) => `the share would hide the data disk ${f.disk}. Mount it beside or inside the disk`),
    explanation: 'A share would hide a data disk. Mount it beside or inside the disk.',
  },
  too_many_disks: {
    ...valueError((f) => `a node can have at most ${f.limit} data disks`),
    explanation: 'A node has more data disks than Paddock supports. Combine some of them.',
  },
  too_many_shares: {
    ...valueError((f) => `a node can have at most ${f.limit} shares`),
    explanation: 'A node has more shares than Paddock supports. Share a common parent directory.',
  },
  bad_alias: {
    ...valueError((f) => f.rule),
    explanation: 'A node alias cannot be used as a host name. The error states the rule.',
  },
  duplicate_alias: {
    ...valueError((f) => `already ${f.holder}. Names and aliases must be unique`),
    explanation: 'An alias is already a node name or another alias. Make it unique in the lab.',
  },
  bad_nic: {
    ...valueError((f) => f.rule),
    explanation: 'An entry in vm_nics or the value of vm_interface is invalid. The error states the rule.',
  },
  duplicate_nic_value: {
    ...valueError((f) => `already used by ${f.holder}. Choose another value`),
    explanation: 'Addresses and MAC addresses must be unique in the lab, and interface names must be unique in a node.',
  },
  bad_domain: {
    ...valueError((f) => f.rule),
    explanation: 'The value of vm_domain is not a DNS domain, such as lab.test.',
  },
  bad_port_forward: {
    ...valueError((f) => f.rule),
    explanation: 'An entry in vm_ports is invalid. A valid example is "8080:80".',
  },
  duplicate_port: {
    ...valueError((f) => `the host port is already forwarded by ${f.holder}`),
    explanation: 'Two forwards use the same host port. Change one of them.',
  },
  unknown_field: {
    ...positionedError(
      (f) =>
        `${f.subject} ${f.variable}: unknown field ${f.field}${didYouMean(f.nearest)}; fields are ${f.fields.join(', ')}`,
    ),
    explanation: 'An entry, such as a disk or share, has an unknown field. The error lists the valid fields.',
  },
  missing_field: {
    ...positionedError((f) => `${f.subject} ${f.variable}: field ${f.field} is missing, for example ${f.example}`),
    explanation: 'An entry, such as a disk or share, lacks a required field.',
  },
  admin_not_managed: {
    ...valueError((f) => f.rule),
    explanation:
      'The host selected as the control node is not a managed node. Select a host that is listed and not skipped.',
  },
} satisfies FailureTexts<ManifestValueFailures>;

export const manifestTexts = {
  ...manifestFileTexts,
  ...manifestYamlTexts,
  ...inventoryTexts,
  ...manifestValueTexts,
} satisfies FailureTexts<ManifestFailures>;

/** A usage error with the prefix `FILE:LINE:COLUMN`. */
export function positionedError<F extends { readonly at: Position }>(
  problem: (fields: F) => string,
): UnexplainedText<F> {
  return { class: 'usage', left: 'nothing', message: (f) => `${formatPosition(f.at)}: ${problem(f)}` };
}

export function describeLookAlike({ code, name, ascii }: LookAlikeCharacter): string {
  const character = `${name} (${formatCodePoint(code)})`;
  if (ascii === '') return `unexpected ${character}. Remove it`;
  const replacement =
    ascii === null ? 'the Latin letter' : ascii === ' ' ? 'an ordinary space' : `the ASCII character ${ascii}`;
  return `unexpected ${character}. Replace it with ${replacement}`;
}

function formatCodePoint(code: number): string {
  return `U+${code.toString(16).toUpperCase().padStart(4, '0')}`;
}

/** A positioned error that also shows the node, the variable and the value as written. */
export function valueError<F extends ValueLocation>(problem: (fields: F) => string): UnexplainedText<F> {
  return positionedError((f) => `${f.subject} ${f.variable} = ${f.shown}: ${problem(f)}`);
}

type UnexplainedText<F> = Omit<FailureText<F>, 'explanation'>;
