// Reads the steps that a lab's own project defines, to compare those of a copy with them.
import { basename, dirname, join, relative, resolve } from 'node:path';
import type { Provisioning, ProvisionStep } from '../../core/provision/model.ts';
import { directories } from '../compose-state.ts';
import type { LabLocation, ReadOnlyPorts } from '../environment.ts';
import { loadManifest } from '../manifest.ts';
import { ansibleFiles, readProvisioning } from '../provisioning.ts';

type Ports = Pick<ReadOnlyPorts, 'manifests' | 'identifiers' | 'layout'>;

/** The directories of the lab's project and of the caller's. */
interface Projects {
  readonly original: string;
  readonly copy: string;
}

/** Returns the owner's steps, without the playbooks whose files differ in the copy. Null if they cannot be read. */
export async function readOwnSteps(
  ports: Ports,
  location: LabLocation,
  projects: Projects,
): Promise<Provisioning | null> {
  const { realPath, ancestorsOf } = directories;
  const { original, copy } = projects;
  const used = location.selected?.manifest ?? null;
  const path = used === null ? null : join(realPath(dirname(used)), basename(used));
  // Either project may contain the other.
  const root = path === null ? undefined : ancestorsOf(path).find((each) => each === original || each === copy);
  const counterpart = path === null || root === undefined ? null : relative(root, path);
  for (const name of [counterpart, await directories.findManifest(original)]) {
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
