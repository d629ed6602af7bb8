// Errors in a manifest, in four groups: the file, its YAML syntax, the inventory structure and variable values.
import { formatPosition, type Position } from '../base/primitives.ts';
import { defineError, type FailureText } from './classes.ts';
import { didYouMean, originalManifestAdvice } from './hints.ts';

export interface LookAlikeCharacter {
  readonly code: number;
  readonly name: string;
  /** The ASCII text that was probably meant. Empty if the character should be removed, null if it is unknown. */
  readonly ascii: string | null;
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

const manifestFileTexts = {
  /** Lists the paths that were tried, and whether the user specified the path. */
  manifest_not_found: defineError<{
    searchedPaths: readonly string[];
    isExplicit: boolean;
    /** The normalized value of `--image`. */
    imageOverride?: string;
    /** The nodes of the lab, which a new manifest would not describe. */
    existing?: readonly string[];
  }>({
    class: 'usage',
    message: (f) =>
      f.isExplicit
        ? `${f.searchedPaths.join()}: file not found`
        : `no manifest found: looked for ${f.searchedPaths.join(', ')}${f.existing === undefined ? '' : `. ${originalManifestAdvice(f.existing)}`}`,
    // `init` would not create the file that the user specified.
    next: (f) => (f.isExplicit || f.existing !== undefined ? [] : [['init']]),
    explanation:
      'There is no manifest at the given path or in the default locations. Select one with -f, or create one.',
    commands: ['init'],
  }),
  manifest_not_regular: defineError<{ path: string; kind: string }>({
    class: 'usage',
    message: (f) => `${f.path}: is a ${f.kind}, but a manifest must be a regular file`,
    explanation: 'The manifest path is a directory or a special file. Pass a regular file to -f.',
  }),
  manifest_too_large: defineError<{ path: string; bytes: number | null; limit: number }>({
    class: 'usage',
    message: (f) =>
      `${f.path}: the file${f.bytes === null ? '' : ` (${f.bytes} bytes)`} exceeds the limit of ${f.limit} bytes`,
    explanation: 'The manifest exceeds the size limit. Check that -f names the right file.',
  }),
  manifest_unreadable: defineError<{ path: string; code: string }>({
    class: 'usage',
    message: (f) => `${f.path}: cannot be read (${f.code})`,
    explanation: 'The manifest cannot be read. Check its permissions and those of its directory.',
  }),
  manifest_not_utf8: defineError<{ path: string }>({
    class: 'usage',
    message: (f) => `${f.path}: is not UTF-8 text. Save it as UTF-8`,
    explanation: 'The manifest is not UTF-8 text. Save it as UTF-8.',
  }),
  /** `at` is the position of the node that uses the file. */
  user_data_unreadable: defineError<{ at: Position; node: string; path: string; problem: string }>({
    class: 'usage',
    message: (f) => `${formatPosition(f.at)}: ${f.node} vm_user_data = ${f.path}: ${f.problem}`,
    explanation: 'The vm_user_data file cannot be read. Check its path and permissions.',
  }),
  /** The file is readable, but is not valid cloud-init user data. */
  user_data_refused: defineError<{ at: Position; node: string; path: string; problem: string }>({
    class: 'usage',
    message: (f) => `${formatPosition(f.at)}: ${f.node} vm_user_data = ${f.path}: ${f.problem}`,
    explanation: 'The vm_user_data file is not cloud-init user data that Paddock accepts.',
  }),
};

const manifestYamlTexts = {
  yaml_syntax: positionedError<{ problem: string }>({
    message: (f) => f.problem,
    explanation: 'The file is not valid YAML. Check the indentation and quoting at the reported position.',
  }),
  control_character: positionedError<{ code: number }>({
    message: (f) => `control character ${formatCodePoint(f.code)} is not allowed. Remove it, or save the file as UTF-8`,
    explanation: 'The file contains a control character that YAML forbids. Remove it.',
  }),
  look_alike_character: positionedError<LookAlikeCharacter>({
    message: (f) => describeLookAlike(f),
    explanation:
      'A character is invisible or only looks like ASCII, as in text pasted from a web page or a document. Retype it.',
    details: ["Such characters are allowed in comments and in the values of other tools' variables."],
  }),
  markdown_fence: positionedError<{ fence: string }>({
    message: (f) => `${f.fence} is a Markdown code fence, not YAML. Delete this line`,
    explanation: 'The file contains the fence of a Markdown code block. Keep only the text between the fences.',
  }),
  tab_character: positionedError({
    message: () => 'tabs are not allowed in indentation. Use spaces',
    explanation: 'A line is indented with a tab. Use spaces.',
  }),
  merge_conflict_marker: positionedError({
    message: () =>
      'merge conflict marker. Resolve the conflict, then delete the lines that begin with <<<<<<<, ======= and >>>>>>>',
    explanation: 'The file contains an unresolved version control conflict. Resolve it and delete the markers.',
  }),
  several_documents: positionedError({
    message: () => 'a second YAML document starts here. Move it to a separate file',
    explanation: 'The file contains several YAML documents. Keep one per file.',
  }),
  duplicate_key: positionedError<{ key: string; firstLine: number }>({
    message: (f) => `duplicate key ${f.key}, first defined on line ${f.firstLine}. Remove one of them`,
    explanation: 'A mapping has the same key twice. Remove one of them.',
  }),
  unknown_alias: positionedError<{ name: string }>({
    message: (f) =>
      `alias *${f.name} is undefined. ${f.name.startsWith('.') ? `Put a pattern in quotes: '*${f.name}'` : `Add the anchor &${f.name} to an earlier value`}`,
    explanation: 'A YAML alias has no matching anchor. Define the anchor before the alias.',
  }),
  alias_cycle: positionedError<{ name: string }>({
    message: (f) => `alias *${f.name} is inside its own anchor &${f.name}, which creates a cycle`,
    explanation: 'A YAML alias is inside the value that it refers to. Move it out of that value.',
  }),
  key_not_text: positionedError({
    message: () => 'this key must be plain text, not a list, a mapping or a tagged value',
    explanation: 'A key is a list, a mapping or a tagged value. Use plain text.',
  }),
  bad_merge_key: positionedError({
    message: () => 'a merge key (<<) takes a mapping or a list of mappings, for example <<: *defaults',
    explanation: 'The value of a YAML merge key must be a mapping or a list of mappings.',
  }),
  merge_conflict: positionedError<{ key: string; firstLine: number }>({
    message: (f) =>
      `this merge key (<<) and the one on line ${f.firstLine} set different values for ${f.key}. Set ${f.key} explicitly, or use a single <<: [*a, *b], where the first wins`,
    explanation: 'Two YAML merge keys give one key different values. Set that key explicitly.',
  }),
  /** Validation stopped at the error limit, after `count` errors. */
  complaints_cut_short: positionedError<{ count: number }>({
    message: (f) => `validation stopped here after ${f.count} errors. Fix them first`,
    explanation: 'Validation stopped at the error limit. Fix the reported errors and validate again.',
  }),
  expansion_too_large: positionedError<{ limit: number }>({
    message: (f) => `more than ${f.limit} YAML nodes after expanding aliases`,
    explanation: 'The YAML aliases expand to too many values. Use group variables to share settings.',
  }),
  too_much_syntax: positionedError<{ limit: number }>({
    message: (f) => `the file has more than ${f.limit} YAML tokens`,
    explanation: 'The file has too many YAML tokens. Move large values that Paddock does not need elsewhere.',
    details: ['A file can have up to 1.6 million YAML tokens.'],
  }),
  nesting_too_deep: positionedError<{ limit: number }>({
    message: (f) => `more than ${f.limit} levels of nesting`,
    explanation: 'The YAML exceeds the nesting limit. Flatten it.',
    details: ['A file can have up to 64 levels of nesting.'],
  }),
};

const addressAdvice = '. If the host is a real server, give its node a vm_address';

const inventoryTexts = {
  manifest_empty: positionedError({
    message: () => 'the manifest is empty. Add all: with at least one host',
    explanation: 'The manifest is empty. Add the group all with at least one host.',
  }),
  manifest_is_ini: positionedError({
    message: ({ at }) =>
      `this is ${at.file.endsWith('.cfg') ? 'an Ansible configuration' : 'an INI inventory'}, but a manifest is YAML, as in all: { hosts: { web: { vm_address: 10.10.10.10 } } }`,
    explanation: 'The file is an INI inventory or an ansible.cfg. Convert it to a manifest once, with init --from.',
    commands: ['init --from FILE'],
  }),
  manifest_is_vagrantfile: positionedError({
    message: () => 'this is a Vagrantfile, and Paddock reads YAML. Convert it to a manifest first',
    next: ({ at }) => [['init', '--from', at.file === '<stdin>' ? 'FILE' : at.file]],
    explanation: 'The file is a Vagrantfile. Convert it to a manifest once, with init --from.',
    commands: ['init --from Vagrantfile'],
  }),
  duplicate_address: positionedError<{ host: string; address: string; holder: string }>({
    message: (f) =>
      `host ${f.host}: ${f.holder} also has the address ${f.address}; give one host another vm_address, or set vm_skip: true on one host`,
    explanation: 'Two hosts have the same address. Change one, or set vm_skip: true on it.',
  }),
  not_a_mapping: positionedError<{ what: string; shown: string; example: string } | { isEncrypted: true }>({
    message: (f) =>
      'isEncrypted' in f
        ? 'this file is encrypted with Ansible Vault, and Paddock decrypts nothing. List its hosts in paddock.yml, each with a vm_address. A playbook step can still read this file with args: [-i, FILE]'
        : `${f.what} = ${f.shown}: expected a mapping, for example ${f.example}`,
    explanation: 'A part of the inventory must be a mapping but has another type. Check its colons and indentation.',
  }),
  unknown_group_key: positionedError<{ group: string; key: string; hint: string }>({
    message: (f) => `group ${f.group}: unknown key ${f.key}; ${f.hint}`,
    explanation: 'A group has a key other than hosts, vars and children. Check its spelling and indentation.',
    details: [
      'Top-level keys are groups, except for a key that only holds YAML anchors.',
      'hosts and children take a mapping or a single name. A host in no group but all belongs to ungrouped.',
    ],
  }),
  group_cycle: positionedError<{ groups: readonly string[] }>({
    message: (f) => `groups contain each other: ${f.groups.join(' > ')}`,
    explanation: 'A group contains itself through its children. Remove one of those entries.',
  }),
  host_range: positionedError<{ host: string; examples: readonly string[] }>({
    message: (f) =>
      `host ${f.host}: the range is malformed, empty or too large; valid examples: ${f.examples.join(', ')}`,
    explanation: 'A host range is malformed, empty or too large. A valid example is 10.10.10.[11:13].',
    details: ['One host pattern can name up to 4,096 hosts.'],
  }),
  host_not_address: positionedError<{ host: string; hint: string }>({
    message: (f) => `host ${f.host}: not an IPv4 address; ${f.hint}`,
    explanation:
      'A host has no IPv4 address. Use an address as its key, in ansible_host or in vm_address, or set vm_skip: true.',
    details: [
      'Paddock does not look up host names in DNS, and does not evaluate Jinja or decrypt a value in ansible_host.',
    ],
  }),
  address_reserved: positionedError<{ address: string; why: string }>({
    message: (f) => `host ${f.address}: ${f.why}. Use an address from .2 to .254${addressAdvice}`,
    explanation: 'A host has a reserved address. Use an address from .2 to .254.',
  }),
  address_not_private: positionedError<{ address: string }>({
    message: (f) =>
      `host ${f.address}: not a private address. Use 10.x.x.x, 172.16–31.x.x or 192.168.x.x, for example 10.10.10.10${addressAdvice}`,
    explanation: 'A host address must be in 10.0.0.0/8, 172.16.0.0/12 or 192.168.0.0/16.',
  }),
  subnet_taken_by_qemu: positionedError<{ address: string }>({
    message: (f) =>
      `host ${f.address}: 10.0.2.0/24 belongs to QEMU's user network. Use another /24, for example 10.10.10.0/24${addressAdvice}`,
    explanation: 'QEMU uses 10.0.2.0/24 for its own network. Choose another subnet.',
  }),
  subnet_mixed: positionedError<{ address: string; subnet: string; firstLine: number }>({
    message: (f) =>
      `host ${f.address}: outside ${f.subnet}, the subnet of the first host (line ${f.firstLine}). All nodes must be in one /24${addressAdvice}`,
    explanation: 'The nodes are in different subnets. Put them all in one /24.',
  }),
  no_managed_hosts: positionedError<{ skipped: number }>({
    message: (f) =>
      f.skipped === 0
        ? 'no hosts: add one, for example hosts: { 10.10.10.10: }'
        : `no managed hosts: vm_skip is true for ${f.skipped === 1 ? 'the only host' : `all ${f.skipped} hosts`}`,
    explanation: 'The manifest has no hosts, or all are skipped. Add a host or remove vm_skip.',
  }),
  too_many_hosts: positionedError<{ count: number; limit: number }>({
    message: (f) => `${f.count} managed hosts, but the limit is ${f.limit}`,
    explanation: 'The manifest has more nodes than a lab supports. Skip some with vm_skip, or split the lab.',
  }),
  duplicate_node_name: positionedError<{ address: string; name: string; holder: string; firstLine: number }>({
    message: (f) =>
      `host ${f.address}: the name ${f.name} is already used by ${f.holder} on line ${f.firstLine}. Choose a unique name`,
    explanation: 'Two hosts have the same node name. Rename one.',
  }),
  group_conflict: positionedError<{ subject: string; variable: string; sides: readonly [ConflictSide, ConflictSide] }>({
    message: (f) =>
      `${f.subject} ${f.variable}: ${f.sides.map((side) => `${side.where} sets ${side.shown} (line ${side.line})`).join(', ')}, and neither takes precedence. Remove one, or set the variable on the host`,
    explanation:
      'Two assignments of equal precedence give a host different values. Remove one, or set the variable on the host.',
  }),
  not_uniform: positionedError<{ subject: string; variable: string; shown: string; other: string; otherShown: string }>(
    {
      message: (f) =>
        `${f.subject} ${f.variable} = ${f.shown}: must be the same for all nodes, but ${f.other} has ${f.otherShown}. Set it once in all.vars`,
      explanation: 'A lab-wide variable differs between nodes. Set it once in all.vars.',
    },
  ),
};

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
  unknown_variable: positionedError<{ subject: string; variable: string; nearest: string | null }>({
    message: (f) => `${f.subject} ${f.variable}: unknown variable${didYouMean(f.nearest)}`,
    explanation: 'A variable looks like a Paddock setting but is not one. Check its spelling.',
  }),
  misplaced_variable: positionedError<{ subject: string; variable: string; place: string }>({
    message: (f) => `${f.subject} ${f.variable}: belongs in ${f.place}`,
    explanation:
      'A variable is at the wrong level of the manifest. Check its indentation, and move it to the place that the error names.',
  }),
  wrong_type: valueError<{ expected: string }>({
    message: (f) => `expected ${f.expected}`,
    explanation: 'A value has the wrong type, such as a list instead of a number.',
  }),
  ambiguous_scalar: valueError<Suggestion>({
    message: (f) => `YAML 1.1 and 1.2 read this differently. Write ${f.suggestion}`,
    explanation:
      'YAML 1.1 and 1.2 read the value differently, so Ansible and Paddock could disagree. Use the spelling that the error shows.',
  }),
  jinja_value: valueError({
    message: () => 'Jinja is not evaluated here. Use a literal value',
    explanation: 'A variable that Paddock reads contains a Jinja expression. Use a literal value.',
  }),
  tagged_value: valueError<{ tag: string }>({
    message: (f) => `the tag ${f.tag} is not accepted here. Use an untagged value`,
    explanation: 'A variable that Paddock reads has a YAML tag, such as !vault. Use an untagged value.',
  }),
  out_of_range: valueError<{ rule: string; example: string }>({
    message: (f) => `${f.rule}, for example ${f.example}`,
    explanation: 'A value is outside the range that its variable allows.',
  }),
  bad_size: valueError<Suggestion>({
    message: (f) => `invalid size. Use ${f.suggestion}`,
    explanation: 'A size cannot be parsed. Write a number and a unit, such as 4GiB.',
  }),
  size_granularity: valueError<Suggestion & { multiple: string }>({
    message: (f) => `must be a multiple of ${f.multiple}, for example ${f.suggestion}`,
    explanation: 'A size is not a multiple of the required unit. Round it as the error suggests.',
    details: [
      'Memory is a multiple of 2 MiB, and a disk is a multiple of 512 bytes.',
      'Fractions and decimal sizes are rounded up, so 4GB of memory is 3816 MiB.',
    ],
  }),
  bad_choice: valueError<{ choices: readonly string[]; nearest: string | null }>({
    message: (f) => `expected one of ${f.choices.join(', ')}${didYouMean(f.nearest)}`,
    explanation: 'A value is not among the choices for its variable. The error lists them.',
  }),
  bad_node_name: valueError<{ rule: string }>({
    message: (f) => f.rule,
    explanation: 'A node name cannot be used as a host name. The error states the rule.',
  }),
  bad_user_name: valueError<{ rule: string }>({
    message: (f) => f.rule,
    explanation: 'The guest user name is malformed or reserved. Choose another name.',
  }),
  bad_user_id: valueError<{ rule: string }>({
    message: (f) => f.rule,
    explanation: 'The numeric ID cannot be used for the guest user. The error states the rule.',
  }),
  bad_address: valueError<{ rule: string }>({
    message: (f) => f.rule,
    explanation: 'A value is not a valid IPv4 address, such as 10.10.10.10.',
  }),
  bad_image: valueError<{ rule: string }>({
    message: (f) => f.rule,
    explanation: 'The value of vm_image is not a well-formed image selector.',
  }),
  bad_version: valueError<{ rule: string }>({
    message: (f) => f.rule,
    explanation: 'The value of vm_version is not a well-formed image version.',
  }),
  version_conflict: valueError<{ image: string }>({
    message: (f) => `vm_image = ${f.image} already selects a version. Remove vm_version or change vm_image`,
    explanation: 'Both vm_image and vm_version select a version. Keep only one selection.',
  }),
  bad_path: valueError<{ rule: string }>({
    message: (f) => f.rule,
    explanation: 'A path in the manifest is malformed. The error states the rule.',
    details: ['A mount point cannot contain .. or control characters, or end in a space. A trailing slash is dropped.'],
  }),
  forbidden_path: valueError<{ folder: string }>({
    message: (f) => `${f.folder} is reserved for the guest system. Use another directory, for example /data`,
    explanation: 'A mount point is reserved for the guest system. Use another directory, such as /data.',
    details: [
      'Disks and shares cannot be mounted at /, /home, a home directory or its .ssh. Other paths inside a home directory are allowed.',
      `Paths at, above or below these directories are refused, except for paths below /usr/local: ${systemDirectories.toSorted().join(', ')}.`,
    ],
  }),
  bad_disk_id: valueError<{ id: string }>({
    message: () => 'a disk path cannot end in a space; remove it',
    explanation: 'A disk path ends in a space. Remove it.',
  }),
  bad_raw_disk: valueError<{ rule: string }>({
    message: (f) => f.rule,
    explanation:
      'A raw disk needs fs: none and a valid name, and has no path. Every other disk has a path and no name.',
  }),
  bad_mount_option: valueError<{ rule: string }>({
    message: (f) => f.rule,
    explanation: 'A data disk has a mount option that Paddock does not support for its file system.',
    details: [
      'The general flags, such as noatime, and the tuning and quota options of ext4 and XFS are supported.',
      'Options that skip the journal, name another device or change the boot are not, such as norecovery, bind, noauto and x-systemd.*.',
    ],
  }),
  duplicate_disk: valueError<{ id: string; other: string }>({
    message: (f) => `has the same disk ID (${f.id}) as ${f.other} on this node. Change one of the paths or names`,
    explanation: 'Two disks on a node have the same disk ID. Change the path or name of one.',
    details: ['Simple paths that differ only in / and -, such as /pg/wal and /pg-wal, have the same disk ID.'],
  }),
  disk_too_small: valueError<Suggestion & { fs: string }>({
    message: (f) => `too small for ${f.fs}, which needs at least ${f.suggestion}`,
    explanation: 'A data disk is too small for its file system. Increase its size.',
  }),
  duplicate_share: valueError<{ other: string }>({
    message: (f) => `${f.other} is already mounted at this path`,
    explanation: 'The mount point of a share is already in use on the node. Choose another.',
  }),
  mixed_share_transports: valueError<{ virtiofs: string; nineP: string }>({
    message: (f) =>
      `${f.virtiofs} selects virtiofs and ${f.nineP} selects 9p, but all shares of a node use the same transport. Remove one of the two keys`,
    explanation: 'All shares of a node use the same transport. Select only one.',
  }),
  covering_share: valueError<{ disk: string }>({
    message: (f) => `the share would hide the data disk ${f.disk}. Mount it beside or inside the disk`,
    explanation: 'A share would hide a data disk. Mount it beside or inside the disk.',
  }),
  too_many_disks: valueError<{ limit: number }>({
    message: (f) => `a node can have at most ${f.limit} data disks`,
    explanation: 'A node has more data disks than Paddock supports. Combine some of them.',
  }),
  too_many_shares: valueError<{ limit: number }>({
    message: (f) => `a node can have at most ${f.limit} shares`,
    explanation: 'A node has more shares than Paddock supports. Share a common parent directory.',
  }),
  bad_alias: valueError<{ rule: string }>({
    message: (f) => f.rule,
    explanation: 'A node alias cannot be used as a host name. The error states the rule.',
  }),
  duplicate_alias: valueError<{ holder: string }>({
    message: (f) => `already ${f.holder}. Names and aliases must be unique`,
    explanation: 'An alias is already a node name or another alias. Make it unique in the lab.',
  }),
  bad_nic: valueError<{ rule: string }>({
    message: (f) => f.rule,
    explanation:
      'An entry in vm_nics or vm_server_addresses, or the value of vm_interface, is invalid. The error states the rule.',
  }),
  duplicate_nic_value: valueError<{ holder: string }>({
    message: (f) => `already used by ${f.holder}. Choose another value`,
    explanation: 'Addresses and MAC addresses must be unique in the lab, and interface names must be unique in a node.',
  }),
  bad_domain: valueError<{ rule: string }>({
    message: (f) => f.rule,
    explanation: 'The value of vm_domain is not a DNS domain, such as lab.test.',
  }),
  bad_port_forward: valueError<{ rule: string }>({
    message: (f) => f.rule,
    explanation: 'An entry in vm_ports is invalid. A valid example is "8080:80".',
  }),
  duplicate_port: valueError<{ holder: string }>({
    message: (f) => `the host port is already forwarded by ${f.holder}`,
    explanation: 'Two forwards use the same host port. Change one of them.',
  }),
  unknown_field: positionedError<{
    subject: string;
    variable: string;
    field: string;
    fields: readonly string[];
    nearest: string | null;
  }>({
    message: (f) =>
      `${f.subject} ${f.variable}: unknown field ${f.field}${didYouMean(f.nearest)}; fields are ${f.fields.join(', ')}`,
    explanation: 'An entry, such as a disk or share, has an unknown field. The error lists the valid fields.',
  }),
  missing_field: positionedError<{ subject: string; variable: string; field: string; example: string }>({
    message: (f) => `${f.subject} ${f.variable}: field ${f.field} is missing, for example ${f.example}`,
    explanation: 'An entry, such as a disk or share, lacks a required field.',
  }),
  admin_not_managed: valueError<{ rule: string }>({
    message: (f) => f.rule,
    explanation:
      'The host selected as the control node is not a managed node. Select a host that is listed and not skipped.',
  }),
};

export const manifestTexts = {
  ...manifestFileTexts,
  ...manifestYamlTexts,
  ...inventoryTexts,
  ...manifestValueTexts,
};

/** A usage error with the prefix `FILE:LINE:COLUMN`. */
export function positionedError<F = object>(text: UsageText<F & { at: Position }>): FailureText<F & { at: Position }> {
  return defineError({
    ...text,
    class: 'usage',
    message: (f, run) => `${formatPosition(f.at)}: ${text.message(f, run)}`,
  });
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
export function valueError<F = object>(text: UsageText<F & ValueLocation>): FailureText<F & ValueLocation> {
  return positionedError<F & ValueLocation>({
    ...text,
    message: (f, run) => `${f.subject} ${f.variable} = ${f.shown}: ${text.message(f, run)}`,
  });
}

type UsageText<F> = Omit<FailureText<F>, 'class' | 'left'>;
