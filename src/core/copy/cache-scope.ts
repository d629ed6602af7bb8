// Decides which nodes of a rebuild can come from a template, and which template fits a part of a lab.
import type { NodeName } from '../base/primitives.ts';
import { failureTexts } from '../errors/reasons.ts';
import type { Failure } from '../errors/result.ts';
import type { ResolvedLab, ResolvedNode } from '../manifest/model.ts';
import type { DiskRef } from '../plan/actions.ts';
import { disksToKeep } from '../plan/disks.ts';
import type { Provisioning, ProvisionStep } from '../provision/model.ts';
import { noSettings } from '../provision/settings.ts';
import type { BootedNode } from '../report/reports.ts';
import { existingNodeNames } from '../state/groups.ts';
import type { LabState } from '../state/model.ts';
import { groupsInput, nodeListInput, type TemplateKey, type WantedKey } from './template-key.ts';
import { chooseTemplate, findCacheObstacle, type Miss, type Template, type UsableTemplate } from './templates.ts';

export interface CacheScope {
  /** The nodes that may come from a template. Never empty. */
  readonly nodes: readonly NodeName[];
  /** The same nodes, as the manifest defines them. */
  readonly copied: readonly ResolvedNode[];
  /** Any template may then be used, and the build is saved. Otherwise the nodes start from the boot checkpoint. */
  readonly isWholeLab: boolean;
  /** Every node of the lab may come from a template. A network fault can still rule out `isWholeLab`. */
  readonly hasAllNodes: boolean;
  readonly booted: readonly BootedNode[];
}

export interface Rebuild {
  readonly desired: ResolvedLab | null;
  readonly wait: boolean;
  /** The nodes that get a new instance, each with the persistent disks that the command deletes. */
  readonly newNodes: ReadonlyMap<NodeName, readonly DiskRef[]>;
}

/**
 * A step may rely on the steps of other nodes, so the later checkpoints fit only if every node starts from one. A kept
 * disk has data that no template matches, and that must enter none.
 */
export function findCacheScope(state: LabState | null, { desired, wait, newNodes }: Rebuild): CacheScope | Miss {
  if (desired === null) return { reason: 'check_failed', message: 'the cache needs a manifest' };
  const selected = desired.nodes.filter(({ spec }) => newNodes.has(spec.name));
  if (selected.length === 0) return { reason: 'lab_has_nodes', message: 'no node gets a new instance' };
  const booted = selected.flatMap(({ spec }) => {
    const disks = disksToKeep(state, spec, newNodes.get(spec.name) ?? []).map(({ path }) => path);
    return disks.length === 0 ? [] : { node: spec.name, disks };
  });
  const copied = selected.filter(({ spec }) => booted.every(({ node }) => node !== spec.name));
  if (copied.length === 0) return { reason: 'persistent_disk', message: describeBooted(booted) };
  const obstacle = findCacheObstacle(null, { desired: { ...desired, nodes: copied }, scope: null, wait });
  if (obstacle !== null) return obstacle;
  const nodes = copied.map(({ spec }) => spec.name);
  const hasAllNodes =
    nodes.length === desired.nodes.length &&
    (state === null || existingNodeNames(state).every((name) => nodes.includes(name)));
  // The steps of a template ran on a working network.
  const isWholeLab = hasAllNodes && (state?.lab?.networkFaults ?? []).length === 0;
  return { nodes, copied, isWholeLab, hasAllNodes, booted };
}

export function describeBooted(booted: readonly BootedNode[]): string {
  const kept = booted.map(({ node, disks }) => `${node} keeps ${disks.join(' and ')}`).join(', ');
  return `${kept}, and a node with a kept disk must boot. recreate --delete-persistent deletes such disks, and can use the cache`;
}

/** Guest setup tells a guest about its peers, so the other nodes of the checkpoint need not match. */
export function chooseBootCheckpoint(
  templates: readonly Template[],
  wanted: WantedKey,
  nodes: readonly NodeName[],
): UsableTemplate | Miss {
  const booted = templates.flatMap(({ record, ...template }) =>
    record?.key.steps.length === 0 ? { ...template, record: { ...record, key: keyOfNodes(record.key, nodes) } } : [],
  );
  if (booted.length === 0) return { reason: 'no_template', message: 'there is no boot checkpoint' };
  return chooseTemplate(booted, { ...wanted, ...keyOfNodes(wanted, nodes), lastResumePoint: 0 });
}

/** The steps that a build runs on these nodes after the boot checkpoint. */
export function stepsAfterBoot({ steps }: Provisioning, nodes: readonly NodeName[]): readonly ProvisionStep[] {
  return steps.filter(
    ({ manual, digests }) => manual !== true && nodes.some((node) => (digests.get(node) ?? noSettings) !== noSettings),
  );
}

function keyOfNodes({ inputs }: TemplateKey, nodes: readonly string[]): TemplateKey {
  const all = inputs.find(({ name }) => name === nodeListInput)?.value.split(' ') ?? [];
  const others = all.filter((node) => !nodes.includes(node));
  const value = all.filter((node) => nodes.includes(node)).join(' ');
  const own = inputs.filter(({ name }) => name !== groupsInput && !others.some((node) => name.endsWith(` of ${node}`)));
  return { inputs: own.map((input) => (input.name === nodeListInput ? { ...input, value } : input)), steps: [] };
}

/** A busy port or a full disk would fail a new node too. */
export function mayComeFromTemplate({ reason }: Failure): boolean {
  return failureTexts[reason].class === 'integrity' || failureTexts[reason].class === 'runtime';
}
