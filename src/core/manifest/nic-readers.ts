// Readers for `vm_nics`, `vm_interface` and `vm_domain`. Each returns undefined after reporting an error.
import * as z from 'zod';
import type { Position } from '../base/primitives.ts';
import { failure } from '../errors/result.ts';
import { parseInterfaceAddress } from '../spec/addresses.ts';
import { inventoryNetwork, type NicSpec, nicsLimit } from '../spec/nics.ts';
import {
  childContext,
  domainPattern,
  locateValue,
  type ReadContext,
  readFields,
  readList,
  readScalar,
} from './value-readers.ts';
import type { ValueSchemas } from './value-schemas.ts';
import { isNull, type YamlNode } from './yaml-tree.ts';

/** A NIC and the places of its values, for the checks that compare several NICs. */
export interface DeclaredNic {
  readonly spec: NicSpec;
  readonly at: { readonly address: Position; readonly name: Position; readonly mac: Position };
}

const nicExample = '{network: dmz, address: 192.168.1.1/24}';

export function readNics(node: YamlNode, context: ReadContext): readonly DeclaredNic[] | undefined {
  if (node.kind === 'list' && node.items.length > nicsLimit) {
    const rule = `a node can have at most ${nicsLimit} added NICs`;
    context.report(failure('bad_nic', { ...locateValue(node, context), shown: `${node.items.length} NICs`, rule }));
    return undefined;
  }
  return readList(node, context, { example: `[${nicExample}]`, item: readNic });
}

/** The inverse of the reader. */
export function writeNic({ addresses, ...rest }: NicSpec): object {
  return addresses.length === 0 ? rest : { ...rest, address: addresses };
}

/** For the editor's JSON Schema. */
export function nicSchema({ text, number, oneOrMany }: ValueSchemas): z.ZodType {
  const network = text.or(number).describe('NICs with the same network name reach each other');
  const address = oneOrMany(text).nullable().describe('IPv4 or IPv6, such as 192.168.1.1/24; default none').optional();
  const name = text.describe('interface name in the guest').optional();
  const mac = text.or(number).describe('default: derived from the lab, the node and the network').optional();
  return z.strictObject({ network, address, addresses: address, name, mac }).or(network);
}

const nicFields = ['network', 'address', 'addresses', 'name', 'mac'] as const;
type NicFields = Partial<Record<(typeof nicFields)[number], YamlNode>>;

/** A plain name is a NIC without an address on that network. */
function readNic(node: YamlNode, context: ReadContext): DeclaredNic | undefined {
  const fields: NicFields | undefined =
    node.kind === 'scalar'
      ? { network: node }
      : readFields(node, context, { fields: nicFields, required: ['network'], example: nicExample });
  if (fields?.network === undefined) return undefined;
  const network = readParsed(fields.network, childContext(context, '.network'), parseNetwork);
  const addresses = readAddresses(fields, childContext(context, '.address'));
  const name = fields.name === undefined ? null : readInterfaceName(fields.name, childContext(context, '.name'));
  const mac = fields.mac === undefined ? null : readParsed(fields.mac, childContext(context, '.mac'), parseMac);
  if (network === undefined || addresses === undefined || name === undefined || mac === undefined) return undefined;
  const locate = (field = node): Position => context.locate(field.offset);
  return {
    spec: { network, addresses, ...(name !== null && { name }), ...(mac !== null && { mac }) },
    at: { address: locate(fields.address ?? fields.addresses), name: locate(fields.name), mac: locate(fields.mac) },
  };
}

function readAddresses({ address, addresses }: NicFields, context: ReadContext): readonly string[] | undefined {
  const lists = [address, addresses].map((node) =>
    node === undefined || isNull(node)
      ? []
      : readList(node, context, {
          example: '[192.168.1.1/24, "fd00::1/64"]',
          item: (item, itemContext) => readParsed(item, itemContext, parseInterfaceAddress),
        }),
  );
  return lists.every((list) => list !== undefined) ? lists.flat() : undefined;
}

/** The normalized value, or the rule that the text breaks. */
type Parsed = string | { readonly rule: string };

/** Takes the text as written: YAML 1.1 reads an unquoted MAC address such as 52:54:00:12:34:56 as a number. */
function readParsed(node: YamlNode, context: ReadContext, parse: (text: string) => Parsed): string | undefined {
  const scalar = readScalar(node, context, 'text');
  if (scalar === undefined) return undefined;
  const parsed = parse(isNull(scalar) ? '' : scalar.text);
  if (typeof parsed === 'string') return parsed;
  context.report(failure('bad_nic', { ...locateValue(node, context), ...parsed }));
  return undefined;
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

export function readInterfaceName(node: YamlNode, context: ReadContext): string | undefined {
  return readParsed(node, context, (name) => {
    if (name === 'mgmt0') return { rule: 'mgmt0 is the management interface. Choose another name, for example eth1' };
    if (kernelNames.includes(name)) return { rule: `Linux reserves ${name}. Choose another name, for example eth1` };
    if (/^[A-Za-z][\w.-]{0,14}$/u.test(name)) return name;
    const rule = 'an interface name must have 1–15 characters (letters, digits, _ . -) and start with a letter';
    return { rule: `${rule}, for example eth1` };
  });
}

/** With a node name of 63 characters, the full name still fits the 253 characters of DNS. */
/** An empty value removes an inherited domain. */
export function readDomain(node: YamlNode, context: ReadContext): string | null | undefined {
  const scalar = readScalar(node, context, 'a domain, for example lab.test');
  if (scalar === undefined) return undefined;
  if (isNull(scalar) || scalar.text === '') return null;
  const domain = scalar.text.toLowerCase().replaceAll(/^\.|\.$/gu, '');
  if (domainPattern.test(domain)) return domain;
  const rule = 'expected a DNS domain of at most 189 characters with a letter in its last label, for example lab.test';
  context.report(failure('bad_domain', { ...locateValue(node, context), rule }));
  return undefined;
}
