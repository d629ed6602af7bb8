// Combines the steps of a manifest with the contents of their files, and computes their digests.
import type { Sha256 } from '../base/primitives.ts';
import type { ResolvedLab } from '../manifest/model.ts';
import { canonicalJson } from '../spec/spec.ts';
import type { InventorySource, LoadedAction, Provisioning, ResolvedStep, ProvisionStep, StepAction } from './model.ts';
import { type HostEnvironment, proxyPasswords, proxyVariables, settingsStep } from './settings.ts';
import { directorySource } from './trees.ts';

/** What is known about the file or directory of a step. */
export interface StepFile {
  /** Absolute. */
  readonly path: string;
  readonly digest: string;
  /** Of a copy: the digest as Paddock 0.3 computed it. */
  readonly legacyDigest?: string;
  readonly isDirectory: boolean;
  /** Of a copy. */
  readonly mode: number;
  /** The text of a script. Empty for other steps. */
  readonly bytes: Uint8Array;
}

export interface StepInputs {
  /** By step name. */
  readonly files: ReadonlyMap<string, StepFile>;
  /** PEM text, by the path as written. */
  readonly certificates: ReadonlyMap<string, string>;
  readonly inventory: InventorySource;
  readonly excluded: readonly string[];
  readonly env: HostEnvironment;
  readonly sha256: Sha256;
}

export function prepareProvisioning(lab: ResolvedLab, inputs: StepInputs): Provisioning {
  const { env, inventory, excluded } = inputs;
  return {
    steps: [settingsStep(lab, inputs), ...(lab.steps ?? []).map((step) => prepareStep(step, inputs))],
    nodes: lab.nodes.map((node) => ({
      name: node.spec.name,
      hostKey: node.hostKey,
      address: node.spec.address,
      proxyVariables: proxyVariables(lab, node, env),
    })),
    groups: lab.groups,
    inventory,
    blockedHosts: lab.skipped.filter(({ isLocal }) => isLocal !== true).map(({ hostKey }) => hostKey),
    excluded,
    proxyPasswords: lab.nodes.some(({ settings }) => settings?.proxy === 'host') ? proxyPasswords(env) : [],
  };
}

/**
 * The digest covers what the step does. It omits the name, the nodes, the limits and the location of files, so that
 * changing those is no edit. Of a secret it covers only the variable's name.
 */
function prepareStep({ nodes, at: _, ...step }: ResolvedStep, { files, sha256 }: StepInputs): ProvisionStep {
  const file = files.get(step.name);
  const action = loadAction(step.action, file);
  const env = Object.entries(step.env).map(
    ([name, value]) => [name, typeof value === 'string' ? value : null] as const,
  );
  const covered = {
    // A copy keeps the name of its source.
    name: action.kind === 'copy' && action.source !== 'contents' ? action.path.split('/').at(-1) : null,
    sudo: step.sudo,
    env: Object.fromEntries(env),
  };
  const digestWith = (path: string | null): string =>
    sha256(canonicalJson({ ...covered, action: { ...step.action, path } })).slice(0, 32);
  const digest = digestWith(file?.digest ?? null);
  return {
    ...step,
    action,
    summary: summarize(step.action),
    digests: new Map(nodes.map((node) => [node, digest])),
    ...(file?.legacyDigest !== undefined && { legacyDigest: digestWith(file.legacyDigest) }),
  };
}

function loadAction(action: StepAction, file: StepFile | undefined): LoadedAction {
  if ('command' in action) return action;
  if (file === undefined) throw new Error(`${action.path} was not read`);
  if (action.kind === 'script') return { kind: 'script', bytes: file.bytes };
  if (action.kind === 'playbook') return { ...action, path: file.path };
  return {
    ...action,
    path: file.path,
    mode: file.mode,
    source: file.isDirectory ? directorySource(action.path) : 'file',
  };
}

function summarize(action: StepAction): string {
  if ('command' in action) return `${action.kind}: ${action.command.trim()}`;
  return `${action.kind}: ${action.path}${action.kind === 'copy' ? ` to ${action.to}` : ''}`;
}
