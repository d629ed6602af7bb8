// The hosts of a manifest, with the connections that Ansible needs to reach their nodes.
import type { AnsibleHost } from '../../core/ansible/connections.ts';
import type { ResolvedLab } from '../../core/manifest/model.ts';
import type { LabState } from '../../core/state/model.ts';
import { sshConfigHosts } from './guests.ts';

/** Pairs each host of the manifest with the connection to its node. Without a state, no host has a connection. */
export function ansibleHosts({ nodes }: ResolvedLab, state: LabState | null): readonly AnsibleHost[] {
  const connections = sshConfigHosts(state);
  return nodes.map(({ hostKey, spec }) => ({
    hostKey,
    address: spec.address,
    connection: connections.find(({ names }) => names[0] === spec.name) ?? null,
    rootLogin: state?.lab?.applied[spec.name]?.spec.rootLogin,
    privateInterface: state?.nodes[spec.name]?.guestSetup.outputs.privateInterface ?? undefined,
  }));
}
