// The resolved manifest: the desired lab after inheritance, defaults and validation.
import type { NodeName, Position } from '../base/primitives.ts';
import type { UserData } from '../guest/cloud-init.ts';
import type {
  AnsibleOptions,
  DeclaredPackage,
  GuestSettings,
  ResolvedStep,
  StepEnvironment,
} from '../provision/model.ts';
import type { ImageUrls } from '../image/selector.ts';
import type { WithSessions } from '../spec/sessions.ts';
import type { Envelope, NodeSpec, PortForward, RuntimePolicy } from '../spec/spec.ts';
import type { GroupMembers } from '../state/groups.ts';
import type { Notice } from './diagnostics.ts';
import type { ExtraHost } from './value-readers.ts';

export interface ResolvedLab {
  /** The lab-wide settings: subnet, login user, architecture and default image. */
  readonly envelope: Envelope;
  readonly runtime: RuntimePolicy;
  /** `admin_ip`. If null, the lab keeps its control node, and a new lab uses the first managed host. */
  readonly adminAddress: string | null;
  /** Managed nodes in manifest order. */
  readonly nodes: readonly ResolvedNode[];
  /** The managed nodes of each inventory group. Never hashed. */
  readonly groups: GroupMembers;
  /** `vm_provision`, which no spec hash covers. Absent if there are no steps. */
  readonly steps?: readonly ResolvedStep[];
  /** `vm_cache`. Never hashed. */
  readonly cache?: true;
  /** `vm_inventory`, as written. Never hashed or empty. */
  readonly inventories?: readonly string[];
  /** `vm_ansible`, as written. Never hashed or empty. */
  readonly ansible?: AnsibleOptions;
  /** The normalized value of `--image`, which has replaced the default image. */
  readonly imageOverride?: string;
  /** Never hashed. Absent if no `vm_image` has a URL. */
  readonly imageUrls?: ImageUrls;
  /** Hosts that get no node. The key stands in for a missing address or an invalid name. */
  readonly skipped: readonly {
    readonly name: NodeName;
    readonly hostKey: string;
    readonly address: string;
    /** Stands for the machine that runs Ansible. */
    readonly isLocal?: true;
  }[];
  /** Warnings and notes about the manifest. Never hashed or stored. */
  readonly notices: readonly Notice[];
}

/** "Unhashed" fields are not part of the spec hash, so changing them never needs a recreate. */
export interface ResolvedNode extends WithSessions {
  /** Omits `control`, which the planner assigns because it depends on the state. */
  readonly spec: Omit<NodeSpec, 'control'>;
  /** Unhashed: the host's name in the inventory (Ansible's `inventory_hostname`), with ranges expanded. */
  readonly hostKey: string;
  /** Unhashed: the host has `vm_address`, so steps ignore the logins of its real server. */
  readonly isStandIn?: true;
  /** Unhashed: `vm_hidden`, which affects only the runs of Ansible. */
  readonly isHidden?: true;
  /** Unhashed: `vm_protect` restricts commands and does not affect the guest. */
  readonly protect: boolean;
  /** True for an explicit `vm_protect: false`. Omitting the variable does not unprotect a disk. */
  readonly removesProtection: boolean;
  /** Unhashed: can change while the VM runs. */
  readonly ports: readonly PortForward[];
  /** Unhashed: `vm_hosts`, which only `paddock hosts` prints. */
  readonly extraHosts?: readonly ExtraHost[];
  /** Unhashed: applied inside the running guest. */
  readonly settings?: GuestSettings;
  /** Unhashed: `vm_packages`. Never empty. */
  readonly packages?: readonly DeclaredPackage[];
  /** Unhashed: `vm_env`, merged from the node's groups and its own entry. Never empty. */
  readonly env?: StepEnvironment;
  /** Unhashed: the `inputs` of the shares that have them, by guest path. Only the key of a template covers them. */
  readonly shareInputs?: { readonly [guest: string]: readonly string[] };
  /** Unhashed: `vm_boot_timeout` does not affect the guest. */
  readonly bootTimeoutSeconds?: number;
  /** `vm_user_data` as written, or its absolute path once the file has been read. The spec has its digest. */
  readonly userDataFile: string | null;
  /** True if the node or one of its groups selects the image, false if it uses the lab's default. */
  readonly ownImage: boolean;
  /** The position of the host's name in the inventory. */
  readonly at: Position;
}

/**
 * Adds user-data digests to the node specs. `files` must have an entry for every path, as written in the
 * manifest.
 */
export function withUserData(lab: ResolvedLab, files: ReadonlyMap<string, UserData>): ResolvedLab {
  const nodes = lab.nodes.map((node) => {
    if (node.userDataFile === null) return node;
    const userDataSha256 = files.get(node.userDataFile)?.sha256;
    if (userDataSha256 === undefined) throw new Error(`user data was not loaded: ${node.userDataFile}`);
    return { ...node, spec: { ...node.spec, userDataSha256 } };
  });
  return { ...lab, nodes };
}
