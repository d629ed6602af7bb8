// Reads `vm_server_addresses`. validate-nics.ts checks that the addresses are unique.
import type { Position } from '../base/primitives.ts';
import { failure } from '../errors/result.ts';
import { parseServerAddress } from '../spec/addresses.ts';
import { locateValue, type ReadContext, readList, readScalar } from './value-readers.ts';
import { isNull, type YamlNode } from './yaml-tree.ts';

export interface DeclaredAddress {
  /** In canonical CIDR notation. */
  readonly cidr: string;
  readonly at: Position;
}

export const serverAddressesExample = "[203.0.113.11, '2001:db8::11']";

/** An empty value removes inherited addresses. */
export function readServerAddresses(node: YamlNode, context: ReadContext): readonly DeclaredAddress[] | undefined {
  if (isNull(node)) return [];
  return readList(node, context, { example: serverAddressesExample, item: readItem })?.flat();
}

/** Commas or spaces separate several addresses. Takes the text as written: YAML 1.1 reads 2001:0:0:0:0:0:0:1 as a number. */
function readItem(node: YamlNode, context: ReadContext): readonly DeclaredAddress[] | undefined {
  const scalar = readScalar(node, context, 'an IPv4 or IPv6 address, in quotes if it ends with a colon');
  if (scalar === undefined) return undefined;
  const location = locateValue(node, context);
  const addresses: DeclaredAddress[] = [];
  for (const word of scalar.text.match(/[^\s,]+/gu) ?? []) {
    const cidr = parseServerAddress(word);
    if (typeof cidr !== 'string') {
      context.report(failure('bad_nic', { ...location, ...cidr }));
      return undefined;
    }
    addresses.push({ cidr, at: location.at });
  }
  return addresses;
}
