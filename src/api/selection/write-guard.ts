// Keeps a copy of a project from overwriting the original's data with a disk fault or with its own steps.
import { basename, dirname, join, relative, resolve } from 'node:path';
import { fail, ok, type Result } from '../../core/errors/result.ts';
import { labData } from '../../core/plan/discarded-data.ts';
import type { Provisioning, ProvisionStep } from '../../core/provision/model.ts';
import { type GuestWrite, hasSameStep } from '../../core/provision/writes.ts';
import type { LabState } from '../../core/state/model.ts';
import { defaultLabName } from '../../core/state/paths.ts';
import type { LabLocation, ReadOnlyPorts } from '../environment.ts';
import { loadManifest } from '../manifest.ts';
import { ansibleFiles, readProvisioning } from '../provisioning.ts';
import { requireOneLab } from './ambiguity.ts';
import { findForeignCaller, type GuardPorts } from './discard-guard.ts';

type Ports = GuardPorts & Pick<ReadOnlyPorts, 'manifests' | 'identifiers' | 'layout'>;

/** The directories of the lab's project and of the caller's. */
interface Projects {
  readonly original: string;
  readonly copy: string;
}

/**
 * Also refuses steps on a main lab whose clone was named. A copy is refused only while the owner's directory exists,
 * because a later checkout must be able to update its lab.
 */
export async function requireOwnWrite(
  ports: Ports,
  location: LabLocation,
  { state, write }: { readonly state: LabState | null; readonly write: GuestWrite },
): Promise<Result<void>> {
  const clear = write.kind === 'steps' ? requireOneLab(location.selected, 'steps') : ok(undefined);
  if (!clear.ok) return clear;
  const data = state === null ? [] : labData(state);
  // Only the local default lab passes to the project that fills it. Any other empty lab stays with its owner.
  const { name, remote } = location.selected ?? {};
  if (data.length === 0 && name === defaultLabName && remote === undefined) return ok(undefined);
  const foreign = await findForeignCaller(ports, location, { state, data });
  if (!foreign.ok) return foreign;
  if (foreign.value === null) return ok(undefined);
  const { refusal, ownerDirectory } = foreign.value;
  if (ownerDirectory === null) return ok(undefined);
  if (write.kind === 'disk_fault') return fail(refusal);

  const projects = { original: ownerDirectory, copy: refusal.directory };
  const own = await readOwnSteps(ports, location, projects);
  const other = write.steps.filter((step) => own === null || !hasSameStep(own, step));
  return other.length === 0 ? ok(undefined) : fail({ ...refusal, steps: [...new Set(other.map((step) => step.name))] });
}

/** Returns the owner's steps, without the playbooks whose files differ in the copy. Null if they cannot be read. */
async function readOwnSteps(ports: Ports, location: LabLocation, projects: Projects): Promise<Provisioning | null> {
  const { realPath, ancestorsOf } = ports.directories;
  const { original, copy } = projects;
  const used = location.selected?.manifest ?? null;
  const path = used === null ? null : join(realPath(dirname(used)), basename(used));
  // Either project may contain the other.
  const root = path === null ? undefined : ancestorsOf(path).find((each) => each === original || each === copy);
  const counterpart = path === null || root === undefined ? null : relative(root, path);
  for (const name of [counterpart, await ports.directories.findManifest(original)]) {
    if (name === null) continue;
    const manifest = await loadManifest(ports, { file: join(original, name), cwd: original });
    const own = manifest.ok ? await readProvisioning(ports, manifest.value, location.env) : manifest;
    if (!own.ok) continue;
    if (root === original) return own.value;
    const steps: ProvisionStep[] = [];
    for (const step of own.value.steps) if (await hasSameFiles(ports, own.value, step, projects)) steps.push(step);
    return { ...own.value, steps };
  }
  return null;
}

/** The digest of a playbook covers neither its roles, its variable files nor its `inputs`. */
async function hasSameFiles(
  { manifests }: Ports,
  { inventory, excluded }: Provisioning,
  { name, action, inputs = [] }: ProvisionStep,
  { original, copy }: Projects,
): Promise<boolean> {
  if (action.kind !== 'playbook') return true;
  const inCopy = (path: string): string =>
    `${path}/`.startsWith(`${original}/`) ? join(copy, relative(original, path)) : path;
  const tree = { subject: `step ${name}`, source: 'input', excluded: [...excluded, ...excluded.map(inCopy)] } as const;
  const digestOf = async (path: string): Promise<string | null> => {
    const file = await manifests.inspectTree({ ...tree, path });
    return file.ok ? file.value.digest : null;
  };
  const paths = new Set(inputs.map((input) => resolve(inventory.directory, input)));
  for (const directory of [inventory.directory, dirname(action.path)])
    for (const file of ['roles', ...ansibleFiles]) paths.add(join(directory, file));
  for (const path of paths) if ((await digestOf(path)) !== (await digestOf(inCopy(path)))) return false;
  return true;
}
