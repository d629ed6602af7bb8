// Arranges the nodes of an inventory as a manifest.
import { miniImage, settingsFor } from '../../core/manifest/presets.ts';
import { variables } from '../../core/manifest/variables.ts';
import { bytesPerUnit, formatSize } from '../../core/spec/units.ts';
import { isImplicitGroup } from '../../core/state/groups.ts';
import type { Options } from '../values.ts';
import type { Inventory } from './model.ts';
import type { NamedServer } from './names.ts';

const memoryStepBytes = 512 * bytesPerUnit.MiB;

export interface Sizing {
  readonly image: string;
  readonly imageBytes: number;
  /** Null lets the machine decide. */
  readonly cpus: number | null;
  readonly memoryBytes: number | null;
  readonly machine: { readonly cpus: number; readonly memoryBytes: number };
}

/** The nodes share half of the machine's memory, but each gets enough to boot. */
export function nodeMemoryBytes({ image, memoryBytes, machine }: Sizing, count: number): number {
  const steps = Math.max(1, Math.floor(machine.memoryBytes / 2 / count / memoryStepBytes));
  return memoryBytes ?? Math.min(settingsFor(image).memoryBytes, steps * memoryStepBytes);
}

export function machineVariables(sizing: Sizing, count: number): Options {
  const { image, imageBytes, cpus, machine } = sizing;
  const usual = settingsFor(image, imageBytes);
  const needsDiskSize = image === miniImage || usual.rootDiskBytes > variables.vm_disk.default;
  return {
    vm_image: image,
    vm_cpu: cpus ?? (usual.cpus * count <= machine.cpus ? usual.cpus : 1),
    vm_mem: formatSize(nodeMemoryBytes(sizing, count)),
    ...(needsDiskSize && { vm_disk: formatSize(usual.rootDiskBytes) }),
    vm_disks: [],
  };
}

/**
 * The `hosts` and `children` of `all`. `amended` has variables for the hosts that the manifest already lists. Maps keep
 * the order of names that look like numbers.
 */
export function layOutHosts(
  inventory: Inventory,
  nodes: readonly NamedServer[],
  amended: ReadonlyMap<string, Options> = new Map(),
): Options & { readonly hosts: Map<string, Options> } {
  const hosts = new Map(
    nodes.map(({ server: { key }, address, variables: own }) => [key, { vm_address: address, ...own }]),
  );
  const names = new Set(
    [...inventory.groups.keys()].filter(
      (name) => !isImplicitGroup(name) && inventory.members(name).some((host) => hosts.has(host)),
    ),
  );
  const section = (key: string, members: readonly string[]): Options =>
    members.length === 0 ? {} : { [key]: new Map(members.map((member) => [member, null])) };
  const groups = [...names].map((name) => {
    const group = inventory.group(name);
    const members = group.hosts.filter((host) => hosts.has(host));
    const children = group.children.filter((child) => names.has(child));
    return [name, { ...section('hosts', members), ...section('children', children) }] as const;
  });
  return { hosts: new Map([...amended, ...hosts]), ...(groups.length > 0 && { children: new Map(groups) }) };
}
