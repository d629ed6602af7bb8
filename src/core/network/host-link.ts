// Plans the tap device through which the host joins a lab's switch. Like a bridge, the device records its owner.
import { fail, ok, type Result } from '../errors/result.ts';
import {
  findConflicts,
  type HostNetworkState,
  type Link,
  ownerAlias,
  describeSubnet,
  type TapState,
} from './bridge.ts';

type Argv = readonly string[];

/** `subnet` is the lab's, in CIDR notation. The device is named after it, so the kernel refuses a second lab. */
export function hostDevice(subnet: string): { readonly device: string; readonly address: string } {
  const { hostTap, hostAddress } = describeSubnet(subnet);
  return { device: hostTap, address: hostAddress };
}

/** The device is `missing` unless it is completely set up for this lab, and `connected` while a process has it open. */
export function hostDeviceState(host: HostNetworkState, subnet: string): TapState {
  const { device, address } = hostDevice(subnet);
  const link = ownedHostDevices(host).find(({ name }) => name === device);
  if (link === undefined || !link.up || !link.addresses.includes(address)) return 'missing';
  return link.carrier ? 'connected' : 'ready';
}

/** Also deletes the device of an earlier subnet. An incomplete device is replaced. */
export function planHostDevice(host: HostNetworkState, subnet: string): Result<readonly Argv[]> {
  const { device, address } = hostDevice(subnet);
  const owned = ownedHostDevices(host);
  if (hostDeviceState(host, subnet) !== 'missing')
    return ok(deleteCommands(owned.filter(({ name }) => name !== device)));
  const replaced = [...owned, ...host.links.filter((link) => link.name === device && isAbandoned(link))];
  const isKept = (name: string | null): boolean => !replaced.some((link) => link.name === name);
  const conflicts = findConflicts(
    {
      ...host,
      links: host.links.filter(({ name }) => isKept(name)),
      routes: host.routes.filter((route) => isKept(route.device)),
    },
    describeSubnet(subnet),
    device,
  );
  if (conflicts.length > 0) return fail(...conflicts);
  const { owner } = host;
  return ok([
    ...deleteCommands(replaced),
    ['ip', 'tuntap', 'add', device, 'mode', 'tap', 'user', String(owner.uid)],
    ['ip', 'link', 'set', device, 'address', owner.mac, 'alias', ownerAlias(owner), 'up'],
    ['ip', 'address', 'add', address, 'dev', device],
  ]);
}

export function planHostDeviceRemoval(host: HostNetworkState): readonly Argv[] {
  return deleteCommands(ownedHostDevices(host));
}

export function ownedHostDevices({ links, owner }: HostNetworkState): readonly Link[] {
  return links.filter(({ name, kind, mac }) => /^pdh[0-9a-f]{6}$/u.test(name) && kind === 'tun' && mac === owner.mac);
}

/** An interrupted `network connect` leaves a device that is not yet marked. */
function isAbandoned({ kind, alias, up, master, addresses }: Link): boolean {
  return kind === 'tun' && alias === null && !up && master === null && addresses.length === 0;
}

function deleteCommands(links: readonly Link[]): readonly Argv[] {
  return links.map(({ name }) => ['ip', 'link', 'delete', name]);
}
