// Gives each server an address in the lab's one subnet.
import { checkAddresses } from '../../core/manifest/validate.ts';
import { mostCommon } from '../values.ts';
import { addressesOf, type RealHost } from './servers.ts';

const defaultNetwork = '10.10.10';
/** Low addresses often belong to routers, so they come last. */
const lastOctets = Array.from({ length: 253 }, (_, index) => ((index + 8) % 253) + 2);
const highestSpareOctet = 240;

/** The first three octets. */
export function networkOf(address: string): string {
  return address.slice(0, address.lastIndexOf('.'));
}

/** The network in which the most servers can keep their address. */
export function chooseNetwork(servers: readonly RealHost[]): string {
  return mostCommon(servers.flatMap(usableAddresses).map(networkOf)) ?? defaultNetwork;
}

interface AddressSpace {
  readonly network: string;
  /** The addresses of existing nodes. */
  readonly taken: readonly string[];
  /** By host: its address in the manifest that is being rewritten. A change would need a recreate. */
  readonly previous: ReadonlyMap<string, string>;
  /** Addresses that mean something else in the project. They are used only if no other is left. */
  readonly mentioned: ReadonlySet<string>;
}

/** The lab must be within its limit of nodes, which is below the size of the network. */
export function assignAddresses(
  servers: readonly RealHost[],
  { network, taken, previous, mentioned }: AddressSpace,
): ReadonlyMap<RealHost, string> {
  const free = new Set(lastOctets.map((octet) => `${network}.${octet}`).filter((address) => !taken.includes(address)));
  const isOtherKey = (address: string, { key }: RealHost): boolean =>
    address !== key && servers.some((other) => other.key === address);
  const earlier = servers.map(({ key }) => (free.delete(previous.get(key) ?? '') ? previous.get(key) : undefined));
  const kept = servers.map(
    (server, index) =>
      earlier[index] ?? addressesOf(server).find((address) => !isOtherKey(address, server) && free.delete(address)),
  );
  const spare = [...free].sort((a, b) => Number(mentioned.has(a)) - Number(mentioned.has(b)));
  return new Map(
    servers.map((server, index) => {
      const address = kept[index] ?? spare.shift();
      if (address === undefined) throw new Error('the network has no free address');
      return [server, address];
    }),
  );
}

/** For a node without a server. It comes from the end of the network, so that added servers leave it alone. */
export function spareAddress(
  previous: string | undefined,
  { network, taken, mentioned }: Omit<AddressSpace, 'previous'>,
): string {
  const free = Array.from(
    { length: highestSpareOctet - 1 },
    (_, index) => `${network}.${highestSpareOctet - index}`,
  ).filter((address) => !taken.includes(address));
  const address = free.find((each) => each === previous) ?? free.find((each) => !mentioned.has(each)) ?? free[0];
  if (address === undefined) throw new Error('the network has no free address');
  return address;
}

function usableAddresses(server: RealHost): readonly string[] {
  return addressesOf(server).filter(
    (address) => checkAddresses([{ address, at: { ...server.at, column: 1 } }]).length === 0,
  );
}
