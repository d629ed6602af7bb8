// The value types of `vm_nics`, `vm_interface`, `vm_server_addresses` and `vm_domain`.
import type { Position } from '../base/primitives.ts';
import { parseInterfaceAddress, parseServerAddress } from '../spec/addresses.ts';
import { inventoryNetwork, type NicSpec, nicsLimit } from '../spec/nics.ts';
import { domainPattern, scalar, textOrNumberSchema, textSchema } from './value-readers.ts';
import { mapping, oneOrMany, readList, type Schema, ValueType, withoutUnset } from './value-type.ts';
import { isNull } from './yaml-tree.ts';

/** A NIC and the places of its values, for the checks that compare several NICs. */
export interface DeclaredNic {
  readonly spec: NicSpec;
  readonly at: { readonly address: Position; readonly name: Position; readonly mac: Position };
}

/** The normalized value, or the rule that the text breaks. */
type Parsed = string | { readonly rule: string };

/** Takes the text as written: YAML 1.1 reads an unquoted MAC address such as 52:54:00:12:34:56 as a number. */
function parsedBy(parse: (text: string) => Parsed, schema?: Schema): ValueType<string> {
  return scalar('text', schema).refine((text, input) => {
    const parsed = parse(isNull(input.node) ? '' : text);
    return typeof parsed === 'string' ? parsed : input.reject('bad_nic', parsed);
  });
}

/** An empty value counts as an empty list. */
function listOrNull<T>(item: ValueType<T>, example: string): ValueType<readonly T[]> {
  const items = item.list({ example });
  return new ValueType(
    () => items.schema().nullable(),
    (input) => (isNull(input.node) ? [] : items.read(input)),
  );
}

function parseNetwork(text: string): Parsed {
  const name = text.toLowerCase();
  if (name === inventoryNetwork)
    return { rule: `${name} is the network of the inventory addresses, which every node has. Choose another name` };
  if (/^[a-z0-9][a-z0-9_.-]{0,62}$/u.test(name)) return name;
  return { rule: 'a network name must have 1–63 characters (a-z, 0-9, inner _ . -), for example dmz' };
}

/** Accepts colons, hyphens, Cisco's dots and no separator. */
function parseMac(text: string): Parsed {
  if (!/^(?:[\da-f]{2}(?:[:-][\da-f]{2}){5}|[\da-f]{4}(?:\.?[\da-f]{4}){2})$/iu.test(text))
    return { rule: 'expected a MAC address, for example 52:54:00:12:34:56' };
  const digits = text.toLowerCase().replaceAll(/[:.-]/gu, '');
  if (/^(?:.[13579bdf]|0+$)/u.test(digits))
    return { rule: 'a NIC needs a unicast MAC address: not zero, and with an even first byte such as 52' };
  return digits.replaceAll(/..(?=.)/gu, '$&:');
}

const kernelNames: readonly string[] = ['lo', 'all', 'default'];

export const interfaceName = parsedBy((name) => {
  if (name === 'mgmt0') return { rule: 'mgmt0 is the management interface. Choose another name, for example eth1' };
  if (kernelNames.includes(name)) return { rule: `Linux reserves ${name}. Choose another name, for example eth1` };
  if (/^[A-Za-z][\w.-]{0,14}$/u.test(name)) return name;
  const rule = 'an interface name must have 1–15 characters (letters, digits, _ . -) and start with a letter';
  return { rule: `${rule}, for example eth1` };
});

const nicExample = '{network: dmz, address: 192.168.1.1/24}';

const addressField = listOrNull(parsedBy(parseInterfaceAddress), '[192.168.1.1/24, "fd00::1/64"]').optional(
  'IPv4 or IPv6, such as 192.168.1.1/24; default none',
);

/** Another name for `address`. Its errors use that name. */
const addressesField: typeof addressField = {
  ...addressField,
  read: (input) =>
    addressField.read(input.with({ variable: input.context.variable.replace(/addresses$/u, 'address') })),
};

const nicFields = {
  network: parsedBy(parseNetwork, textOrNumberSchema).required('NICs with the same network name reach each other'),
  address: addressField,
  addresses: addressesField,
  name: interfaceName.optional('interface name in the guest'),
  mac: parsedBy(parseMac, textOrNumberSchema).optional('default: derived from the lab, the node and the network'),
};

/** A plain name is a NIC without an address on that network. */
const nic = mapping(
  { fields: nicFields, example: nicExample, shorthand: 'network' },
  ({ address = [], addresses = [], network, ...rest }, fields): DeclaredNic => ({
    spec: withoutUnset({ network, addresses: [...address, ...addresses], ...rest }),
    at: {
      address: fields.inputOf(fields.has('address') ? 'address' : 'addresses').at,
      name: fields.inputOf('name').at,
      mac: fields.inputOf('mac').at,
    },
  }),
);

export const nics = new ValueType<readonly DeclaredNic[]>(
  () => oneOrMany(nic.schema(), nicsLimit),
  (input) => {
    const count = input.node.kind === 'list' ? input.node.items.length : 1;
    if (count <= nicsLimit) return readList(input, nic.read, { example: `[${nicExample}]` });
    return input.reject('bad_nic', { shown: `${count} NICs`, rule: `a node can have at most ${nicsLimit} added NICs` });
  },
);

/** The inverse of the reader. */
export function writeNic({ addresses, ...rest }: NicSpec): object {
  return addresses.length === 0 ? rest : { ...rest, address: addresses };
}

export interface DeclaredAddress {
  /** In canonical CIDR notation. */
  readonly cidr: string;
  readonly at: Position;
}

export const serverAddressesExample = "[203.0.113.11, '2001:db8::11']";

/** Commas or spaces separate several addresses. Takes the text as written: YAML 1.1 reads 2001:0:0:0:0:0:0:1 as a number. */
const serverAddressItem = scalar('an IPv4 or IPv6 address, in quotes if it ends with a colon').refine((text, input) => {
  const addresses: DeclaredAddress[] = [];
  for (const word of text.match(/[^\s,]+/gu) ?? []) {
    const cidr = parseServerAddress(word);
    if (typeof cidr !== 'string') return input.reject('bad_nic', cidr);
    addresses.push({ cidr, at: input.at });
  }
  return addresses;
});

/** An empty value removes inherited addresses. validate-nics.ts checks that the addresses are unique. */
export const serverAddresses = listOrNull(serverAddressItem, serverAddressesExample).refine(
  (items): readonly DeclaredAddress[] => items.flat(),
);

const domainText = scalar('a domain, for example lab.test', () => textSchema().nullable());

/** An empty value removes an inherited domain. */
export const domain = domainText.refine((text, input) => {
  if (isNull(input.node) || text === '') return null;
  const name = text.toLowerCase().replaceAll(/^\.|\.$/gu, '');
  // With a node name of 63 characters, the full name still fits the 253 characters of DNS.
  const rule = 'expected a DNS domain of at most 189 characters with a letter in its last label, for example lab.test';
  return domainPattern.test(name) ? name : input.reject('bad_domain', { rule });
});
