// Checks that server addresses, and the addresses, MAC addresses and names of added NICs, are unique.
import { failure, type Failure } from '../errors/result.ts';
import { isLinkLocal, isWithin, withoutPrefix } from '../spec/addresses.ts';
import type { NicSpec } from '../spec/nics.ts';
import { subnetOf } from '../spec/units.ts';
import type { Host } from './hosts.ts';

/** A value that only one NIC may have. Equal keys conflict. */
interface Claim {
  readonly field: 'name' | 'mac' | 'address';
  readonly key: string;
  readonly shown: string;
}

export function checkNics(hosts: readonly Host[]): readonly Failure[] {
  const holders = new Map<string, string>();
  for (const { named, address, vars } of hosts) {
    holders.set(address, `node ${named.name}`);
    const name = vars.get('vm_interface')?.value;
    if (name !== undefined) holders.set(`${named.name}/${name}`, `vm_interface of node ${named.name}`);
  }
  return hosts.flatMap((host) => [...claimValues(host, holders), ...claimServerAddresses(host, holders)]);
}

function* claimServerAddresses({ named, vars }: Host, holders: Map<string, string>): Generator<Failure> {
  const [subject, variable] = [named.name, 'vm_server_addresses'] as const;
  for (const { cidr, at } of vars.get(variable)?.value ?? []) {
    const shown = withoutPrefix(cidr);
    const holder = holders.get(shown);
    // A server's private address can also be the inventory address of its node.
    if (holder === undefined || holder === `node ${subject}`) holders.set(shown, `${variable} of node ${subject}`);
    else yield failure('duplicate_nic_value', { at, subject, variable, shown, holder });
  }
}

function* claimValues({ named, address, vars }: Host, holders: Map<string, string>): Generator<Failure> {
  const subject = named.name;
  const subnet = subnetOf(address);
  for (const [index, { spec, at }] of (vars.get('vm_nics')?.value ?? []).entries()) {
    for (const { field, key, shown } of claimsOf(spec, subject)) {
      const location = { at: at[field], subject, variable: `vm_nics[${index}].${field}`, shown };
      const holder = holders.get(key);
      if (holder !== undefined) {
        yield failure('duplicate_nic_value', { ...location, holder });
      } else if (field === 'address' && isWithin(shown, subnet)) {
        const rule = `it is part of the inventory network ${subnet}, whose traffic it would take. Use another subnet`;
        yield failure('bad_nic', { ...location, rule });
      } else {
        holders.set(key, `vm_nics[${index}] of node ${subject}`);
      }
    }
  }
}

function* claimsOf({ network, name, mac, addresses }: NicSpec, node: string): Generator<Claim> {
  if (name !== undefined) yield { field: 'name', key: `${node}/${name}`, shown: name };
  if (mac !== undefined) yield { field: 'mac', key: mac, shown: mac };
  for (const cidr of addresses) {
    // Routers commonly have the same link-local address on every link.
    const scope = isLinkLocal(cidr) ? `%${network}` : '';
    yield { field: 'address', key: `${withoutPrefix(cidr)}${scope}`, shown: cidr };
  }
}
