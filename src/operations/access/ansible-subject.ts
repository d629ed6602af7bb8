// Chooses the manifest and the nodes for the user's own Ansible command.
import { commandFacts } from '../../core/ansible/facts.ts';
import { onlyLists } from '../../core/ansible/playbook-arguments.ts';
import { type AddressedNode, requireLocalTaskChoice } from '../../core/ansible/rehearsal.ts';
import { isBelow } from '../../core/base/paths.ts';
import { ok, type Result } from '../../core/errors/result.ts';
import type { LoadedManifest, ManifestOptions } from '../../core/manifest/loaded.ts';
import type { AnsiblePolicy } from '../../core/provision/model.ts';
import { accessOf } from '../../core/spec/nics.ts';
import { labDirectories } from '../../core/state/paths.ts';
import { readAnsiblePolicy } from '../../lab/ansible/policy.ts';
import { requireLocalTasks } from '../../lab/ansible/rehearsal.ts';
import type { OperationContext } from '../../lab/context.ts';
import type { ReadOnlyPorts } from '../../lab/environment.ts';
import { loadManifest, locateManifest } from '../../lab/manifest.ts';
import type { FoundTargets, TargetQuery } from './ansible-targets.ts';

/** The lab may be on a server. */
export interface LabQueries {
  findManifest(): Promise<Result<ManifestOptions>>;
  readMarker(): Promise<Result<string | null>>;
  findTargets(query: TargetQuery): Promise<Result<FoundTargets>>;
}

interface Subject {
  readonly manifest: LoadedManifest;
  readonly policy: AnsiblePolicy | undefined;
  readonly targets: FoundTargets;
}

/** A command that only checks or lists also works before the project has a lab. */
export async function findSubject(
  { program, args, file }: { readonly program: string; readonly args: readonly string[]; readonly file: string | null },
  context: OperationContext,
  lab: LabQueries,
): Promise<Result<Subject>> {
  const ports = context.readOnlyPorts();
  if (!ports.ok) return ports;
  const applied = await lab.findManifest();
  if (!applied.ok) return applied;
  const loaded = await loadLabManifest(ports.value, { file, applied: applied.value.file }, context, lab);
  if (!loaded.ok) return loaded;
  const manifest = loaded.value;
  // The run can be a rehearsal without `vm_ansible`.
  const desired = { ansible: {}, ...manifest.desired };
  const policy = await readAnsiblePolicy(ports.value.manifests, { ...manifest, desired });
  if (!policy.ok) return policy;

  const subject = { manifest, policy: policy.value };
  const { nodes } = desired;
  const requireChoice = (checked: readonly AddressedNode[]): Result<void> =>
    onlyLists(args) ? ok(undefined) : requireLocalTaskChoice(policy.value, checked);
  const chosen = requireChoice(nodes.map(({ spec }) => spec));
  if (!chosen.ok) return chosen;
  const wanted = nodes.map(({ hostKey, spec }) => ({
    name: spec.name,
    hostKey,
    ...accessOf(spec),
    ...(spec.loopbackPorts && { loopbackPorts: spec.loopbackPorts }),
    ...(spec.serverAddresses && !onlyLists(args) && { serverAddresses: spec.serverAddresses }),
  }));
  const targets = await lab.findTargets({ command: program, nodes: wanted });
  if (targets.ok) {
    // A node keeps its addresses until an edit that removes them is applied.
    const allowed = requireChoice(targets.value.hosts);
    return allowed.ok ? ok({ ...subject, targets: targets.value }) : allowed;
  }
  const isAbsent = targets.failures.every(({ reason }) => reason === 'no_deployment' || reason === 'not_created');
  if (!isAbsent || !onlyLists(args)) return targets;
  const hosts = nodes.map(({ hostKey, spec: { name, address } }) => ({ name, hostKey, address, connection: null }));
  return ok({
    ...subject,
    targets: { hosts, facts: commandFacts([], ports.value.identifiers.sha256), isWithoutLab: true },
  });
}

/** Without `file`, reads the manifest that was last applied. Its saved copy on a server is out of reach. */
async function loadLabManifest(
  ports: ReadOnlyPorts,
  { file, applied }: { readonly file: string | null; readonly applied: string | null },
  { selected, cwd }: OperationContext,
  lab: LabQueries,
): Promise<Result<LoadedManifest>> {
  const marked = await lab.readMarker();
  if (!marked.ok) return marked;
  const server = selected?.remote && { name: selected.remote.server, home: null };
  const ifPresent = async (path: string | null): Promise<string | null> =>
    path === null || path === '-' ? null : locateManifest(ports, { file: path, cwd });
  const chosen = file ?? (await ifPresent(marked.value)) ?? (server === undefined ? applied : await ifPresent(applied));
  const loaded = await loadManifest(ports, { file: chosen, cwd }, server);
  if (!loaded.ok) return loaded;
  const allowed = requireLocalTasks(loaded.value, marked.value);
  if (!allowed.ok) return allowed;
  const { inventory } = loaded.value;
  // The overrides mirror the project, and a saved copy is not in it.
  const isSaved = isBelow(inventory.directory, ports.layout.absolute(labDirectories.operations));
  return isSaved && cwd !== null ? ok({ ...loaded.value, inventory: { ...inventory, directory: cwd } }) : loaded;
}
