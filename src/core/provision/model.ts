// Provisioning steps, as the manifest defines them and as they are after their files have been read.
import type { NodeName, Position } from '../base/primitives.ts';
import type { LoopbackPorts } from '../network/loopback-ports.ts';
import type { InternetAccess } from '../spec/nics.ts';
import type { Part } from './parts.ts';

/** The built-in first step, which applies `GuestSettings`. The state stores this name. */
export const settingsStepName = 'guest settings';
/** The built-in second step. The state stores this name. */
export const packagesStepName = 'vm_packages';

/** A built-in step runs no code of the user, reads no share, and is safe to repeat. */
export function isBuiltInStep(name: string): boolean {
  return name === settingsStepName || name === packagesStepName;
}

/** The names of the user's steps that are done. */
export function finishedSteps(results: readonly { readonly step: string; readonly status: string }[] = []): string[] {
  return results.filter(({ step, status }) => status === 'done' && !isBuiltInStep(step)).map(({ step }) => step);
}

export type Rerun = 'never' | 'changed' | 'always';

/** A secret is named by its source. Its value is read only when a step is about to run. */
export type SecretSource = { readonly fromEnv: string } | { readonly fromFile: string };

/** `env` or `vm_env`. */
export type StepEnvironment = { readonly [name: string]: string | SecretSource };

/** A list is passed word for word. A string holds shell words, which the guest expands. A playbook always has a list. */
export type StepArguments = readonly string[] | string;

/** The `extra_vars` of a playbook. Their values may be passwords, so they are neither shown nor stored. */
export interface ExtraVars {
  readonly names: readonly string[];
  /** A YAML document for Ansible. Null in a saved manifest. */
  readonly yaml: string | null;
}

export interface CopyOptions {
  /** Patterns in the format of `.gitignore`, relative to the copied directory. */
  readonly exclude?: readonly string[];
  /** The mode of every copied file. */
  readonly fileMode?: number;
  /** `user` or `user:group`. */
  readonly owner?: string;
}

/** Paths are as written: absolute, relative to the manifest or below `~`. */
export type StepAction =
  | { readonly kind: 'run' | 'wait'; readonly command: string }
  | { readonly kind: 'script'; readonly path: string }
  | ({ readonly kind: 'copy'; readonly path: string; readonly to: string } & CopyOptions)
  | {
      readonly kind: 'playbook';
      readonly path: string;
      readonly runOn: 'host' | 'control';
      readonly extraVars?: ExtraVars;
      /** Leaves `localhost` out of the limit. */
      readonly skipsLocalhost?: true;
      /** The arguments of an `ansible-galaxy` run that precedes the playbook. Never empty. */
      readonly galaxy?: readonly string[];
    };

/** The options of the kinds that run a command. */
export interface ShellOptions {
  /** Never empty. */
  readonly args?: StepArguments;
  readonly login?: true;
}

interface StepOptions extends ShellOptions {
  /** Identifies the step in the state. */
  readonly name: string;
  readonly sudo: boolean;
  readonly env: StepEnvironment;
  readonly timeoutSeconds: number;
  readonly retries: number;
  readonly reboot: boolean;
  readonly rerun: Rerun;
  /** Runs on one node at a time, in manifest order. */
  readonly serial?: true;
  /** Identifies the serial block of several steps that this step is in, by the name of its first step. */
  readonly serialBlock?: string;
  /** Runs only when the user names it. */
  readonly manual?: true;
  /** The paths that a playbook reads, as written. Only the key of a template covers them. */
  readonly inputs?: readonly string[];
}

/** One name in the `hosts` of a step: a group or a node. */
export interface HostTerm {
  readonly name: string;
  /** `&` restricts the selection to these nodes, and `!` removes them. */
  readonly operator: '' | '&' | '!';
  readonly at: Position;
}

export interface StepDefinition extends StepOptions {
  readonly action: StepAction;
  readonly hosts: readonly HostTerm[];
  readonly at: Position;
}

export interface ResolvedStep extends Omit<StepDefinition, 'hosts'> {
  /** In manifest order. */
  readonly nodes: readonly NodeName[];
}

/** The settings that `up` applies inside a running guest. None is part of the spec hash. */
export interface GuestSettings {
  /** A URL, or `host`. */
  readonly proxy?: string;
  readonly caCerts?: readonly string[];
  readonly dns?: readonly string[];
  readonly timezone?: string;
  readonly mtu?: number;
}

/** An entry of `vm_packages`. */
export interface DeclaredPackage {
  readonly name: string;
  readonly at: Position;
}

/** How `vm_packages` differs from the list of the step's last run on a node. */
export interface PackageChanges {
  readonly added: readonly string[];
  /** These stay installed. */
  readonly removed: readonly string[];
}

export type Variables = { readonly [name: string]: string };

/** Paths are absolute. */
export type LoadedAction =
  | Extract<StepAction, { readonly kind: 'run' | 'wait' | 'playbook' }>
  | { readonly kind: 'script'; readonly bytes: Uint8Array }
  | (CopyOptions & {
      readonly kind: 'copy';
      readonly path: string;
      /** `contents` is a directory that was written with a trailing slash. */
      readonly source: 'file' | 'directory' | 'contents';
      /** Of the source. */
      readonly mode: number;
      readonly to: string;
    })
  | { readonly kind: 'settings'; readonly variables: ReadonlyMap<NodeName, Variables> }
  | { readonly kind: 'packages'; readonly packages: ReadonlyMap<NodeName, readonly DeclaredPackage[]> };

export interface FileProblem {
  readonly path: string;
  /** Follows the path in a message. */
  readonly problem: string;
}

export interface ProvisionStep extends StepOptions {
  readonly action: LoadedAction;
  /** What the step does, for `plan`. */
  readonly summary: string;
  /** The step's nodes in manifest order, each with a digest of what would run there. */
  readonly digests: ReadonlyMap<NodeName, string>;
  /** What the digests cover, except `extra_vars`, whose values may be passwords. */
  readonly parts: readonly Part[];
  /** The `vm_env` of the step's nodes, without the names in `env`. Absent if the step receives none. */
  readonly nodeEnv?: ReadonlyMap<NodeName, StepEnvironment>;
  /** The digest that Paddock 0.3 recorded for the same copy. It ignores most mode bits. */
  readonly legacyDigest?: string;
  /** Set for a manual step whose file cannot be used. The step cannot run, and its digests say nothing about edits. */
  readonly fileProblem?: FileProblem;
}

/** Everything that the steps of a manifest need. */
export interface Provisioning {
  /** The first two are the built-in steps. */
  readonly steps: readonly ProvisionStep[];
  readonly nodes: readonly ProvisionedHost[];
  readonly groups: ReadonlyMap<string, readonly NodeName[]>;
  readonly inventory: InventorySource;
  /** The inventory names of the skipped hosts, except those that stand for the machine that runs Ansible. */
  readonly blockedHosts: readonly string[];
  readonly policy?: AnsiblePolicy | undefined;
  /** Never sent as part of a directory: the secret files of all steps, the lab directory and the image cache. */
  readonly excluded: readonly string[];
  /** Passwords in the host's proxy variables, to be masked. */
  readonly proxyPasswords: readonly string[];
}

/** `vm_ansible`. The lists hold names of tasks and roles, with `*`. */
export interface AnsibleOptions {
  /** False is an empty list. */
  readonly localTasks?: true | readonly string[];
  readonly skip?: readonly string[];
  readonly overrides?: string;
  /** Paths relative to the manifest, with `*`. */
  readonly realVaults?: true | readonly string[];
}

/** `vm_ansible` as a run needs it. `overrides` is absolute. */
export interface AnsiblePolicy extends AnsibleOptions {
  /** The inventory names of the nodes with `vm_hidden`. */
  readonly hidden: readonly string[];
  readonly overridesAsWritten?: string;
  /** `vm_internet` by inventory name, which also decides the downloads of local tasks. */
  readonly internet: ReadonlyMap<string, boolean | readonly string[]>;
}

export interface ProvisionedHost extends InternetAccess {
  readonly name: NodeName;
  /** Ansible's name for the node. */
  readonly hostKey: string;
  /** No playbook step selects the node. */
  readonly isHidden?: true;
  readonly address: string;
  /** As in the node's spec. */
  readonly serverAddresses?: readonly string[];
  readonly loopbackPorts?: LoopbackPorts;
  /** The standard proxy variables. Empty without a proxy. */
  readonly proxyVariables: Variables;
  readonly nameServers?: readonly string[];
}

/** The manifest as Ansible needs it, with the variables that Paddock ignores. */
export interface InventorySource {
  readonly directory: string;
  /** Null if the manifest came from stdin. */
  readonly path: string | null;
  readonly text: string;
}

/**
 * - `changed`: the step succeeded, and was edited afterwards.
 * - `running`: the step was started, and its outcome has not been recorded.
 * - `unknown`: the step was started, and nothing shows how it ended.
 */
export type StepStatus = 'pending' | 'running' | 'done' | 'changed' | 'failed' | 'unknown';

/** One step on one node. */
export interface NodeStepPlan {
  readonly name: string;
  readonly digest: string;
  readonly status: StepStatus;
  /** Whether `up` runs the step, or waits for it. */
  readonly willRun: boolean;
  readonly manual?: true;
  /** Only for `vm_packages`. */
  readonly packages?: PackageChanges;
}

export interface StepDescription {
  readonly name: string;
  readonly command: string;
  readonly runsOn: 'nodes' | 'host' | 'control';
  readonly rerun: Rerun;
  readonly serial?: true;
  readonly manual?: true;
}
