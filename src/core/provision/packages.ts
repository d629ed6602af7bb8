// Turns the `vm_packages` of the nodes into the built-in second step.
import type { NodeName, Sha256 } from '../base/primitives.ts';
import { compareText } from '../base/text.ts';
import { failure, type Failure } from '../errors/result.ts';
import type { ResolvedLab } from '../manifest/model.ts';
import type { StepResult } from '../state/step-records.ts';
import { type DeclaredPackage, type PackageChanges, packagesStepName, type ProvisionStep } from './model.ts';
import { byVariable, partsOf } from './parts.ts';
import { noSettings } from './settings.ts';

/** Includes the wait for the package manager's lock, and a toolchain under software emulation. */
const timeoutSeconds = 2 * 3600;

/** The digest is the sorted list itself, so that a plan can tell an addition from a removal. */
const digestPrefix = 'packages ';

export function packagesStep(lab: ResolvedLab, sha256: Sha256): ProvisionStep {
  const packages = new Map(lab.nodes.map((node) => [node.spec.name, node.packages ?? []]));
  const digests = new Map<NodeName, string>();
  const listed = new Map<NodeName, { readonly [name: string]: true }>();
  for (const [node, declared] of packages) {
    const names = [...new Set(declared.map(({ name }) => name))].sort(compareText);
    digests.set(node, names.length === 0 ? noSettings : `${digestPrefix}${names.join(' ')}`);
    listed.set(node, Object.fromEntries(names.map((name) => [name, true])));
  }
  return {
    name: packagesStepName,
    action: { kind: 'packages', packages },
    summary: 'install with apt or dnf',
    digests,
    parts: partsOf(byVariable(listed), sha256),
    ...{ sudo: true, env: {}, timeoutSeconds, retries: 0, reboot: false, rerun: 'changed' },
  };
}

/** A run that did not succeed may have installed any of its packages, or none. */
export function packageChanges(digest: string, result: StepResult | undefined): PackageChanges {
  const [wanted, earlier] = [namesIn(digest), namesIn(result?.digest ?? noSettings)];
  return {
    added: wanted.filter((name) => result?.status !== 'done' || !earlier.includes(name)),
    removed: earlier.filter((name) => !wanted.includes(name)),
  };
}

function namesIn(digest: string): readonly string[] {
  return digest.startsWith(digestPrefix) ? digest.slice(digestPrefix.length).split(' ') : [];
}

/** Reads the causes that install-packages.sh reports at the end of its output. Empty for any other failure. */
export function packageFailures(node: NodeName, declared: readonly DeclaredPackage[], tail: string): Failure[] {
  const lines = tail.split('\n');
  const [first] = declared;
  if (first !== undefined && lines.includes('paddock: no package manager'))
    return [failure('package_manager_missing', { node, at: first.at })];
  return declared
    .filter(({ name }) => lines.includes(`paddock: unknown package ${name}`))
    .map(({ name, at }) => failure('package_unknown', { node, name, at }));
}
