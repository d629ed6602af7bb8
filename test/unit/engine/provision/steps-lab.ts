import { computePlan } from '../../../../src/engine/converge/compute-plan.ts';
import { prepareProvisioning } from '../../../../src/core/provision/prepare.ts';
import { converge } from '../../../../src/engine/converge/converge.ts';
import { provisionSteps } from '../../../../src/engine/converge/provision.ts';
import { sha256 } from '../../../fakes/model-ports.ts';
import { resolved, upRequest, valueOf } from '../lab.ts';

/** `meta` has a persistent disk, and the group `db` has the other nodes. */
export function withSteps(steps: readonly string[], { vars = '', dbNodes = 1 } = {}): string {
  const hosts = Array.from({ length: dbNodes }, (_, index) => `10.10.10.${11 + index}: { nodename: db-${index + 1} }`);
  return `all:
  vars:
    vm_image: local-mini
    vm_cpu: 1
    vm_mem: 256MiB
    vm_disk: 1GiB
    vm_disks: []
    vm_provision: [${steps.map((step) => `{ ${step} }`).join(', ')}]
    ${vars}
  hosts:
    10.10.10.10: { nodename: meta, vm_disks: [{ path: /data, size: 1GiB, persistent: true }] }
  children:
    db: { hosts: { ${hosts.join(', ')} } }
`;
}

/** The contents of each file are its name. */
export function provisioningOf(text: string, env = {}) {
  const lab = resolved(text);
  const file = ({ path }) => ({
    path: `/p/${path}`,
    digest: path,
    isDirectory: false,
    mode: 0o644,
    bytes: new Uint8Array(),
  });
  const files = new Map((lab.steps ?? []).map(({ name, action }) => [name, file(action)]));
  const inventory = { directory: '/p', path: '/p/paddock.yml', text };
  return prepareProvisioning(lab, { files, certificates: new Map(), inventory, excluded: [], env, sha256 });
}

export function planOf({ ports, store }, text: string) {
  const state = store.history.at(-1) ?? null;
  return valueOf(computePlan(ports, { ...upRequest(text), provisioning: provisioningOf(text), state }));
}

export function apply(ports, text: string, changes = {}) {
  return converge(ports, upRequest(text, { provisioning: provisioningOf(text), ...changes }));
}

export function provision(ports, text: string, changes = {}) {
  const request = { scope: null, step: null, markDone: false, signal: new AbortController().signal };
  return provisionSteps(ports, { ...request, provisioning: provisioningOf(text), ...changes });
}

/** For example `{ install: 'done failed' }`, in the order of the nodes. */
export function statuses(report) {
  return Object.fromEntries(
    report.provisioning.steps.map(({ name, nodes }) => [name, nodes.map(({ status }) => status).join(' ')]),
  );
}
