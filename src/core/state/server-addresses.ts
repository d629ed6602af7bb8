// The addresses of real servers that a lab stands in for. No traffic to them may leave the lab.
import type { NodeName } from '../base/primitives.ts';
import { serverAddressesOf } from '../spec/addresses.ts';
import { hasInternet, hasInventoryRoute } from '../spec/nics.ts';
import type { NodeSpec } from '../spec/spec.ts';
import type { LabState } from './model.ts';

/** Sorted. Includes the addresses that a node outside the scope of the last `up` still has. */
export function labServerAddresses(state: LabState | null): readonly string[] {
  const { serverAddresses = [], applied = {} } = state?.lab ?? {};
  return union(
    serverAddresses,
    Object.values(applied).flatMap(({ spec }) => serverAddressesOf(spec)),
  );
}

/** Adds the addresses of a manifest before any node has them. The removed addresses stay until the manifest is applied. */
export function acceptServerAddresses(state: LabState, addresses: readonly string[] | undefined): LabState {
  if (state.lab === null || addresses === undefined) return state;
  return { ...state, lab: { ...state.lab, serverAddresses: union(state.lab.serverAddresses ?? [], addresses) } };
}

export function gainsServerAddresses(before: LabState | null, after: LabState): boolean {
  const known = labServerAddresses(before);
  return labServerAddresses(after).some((address) => !known.includes(address));
}

/** The nodes whose outbound traffic uses the management NIC, where the switch cannot block it. */
export function nodesBypassingGateway(specs: readonly NodeSpec[]): readonly NodeName[] {
  return specs.filter((spec) => hasInternet(spec) && !hasInventoryRoute(spec)).map(({ name }) => name);
}

function union(a: readonly string[], b: readonly string[]): readonly string[] {
  return [...new Set([...a, ...b])].sort();
}
