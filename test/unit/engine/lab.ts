import type { Result } from '../../../src/core/errors/result.ts';
import type { ResolvedLab } from '../../../src/core/manifest/model.ts';
import { parseManifest } from '../../../src/core/manifest/inventory.ts';
import { resolveManifest } from '../../../src/core/manifest/resolve.ts';
import type { OperationReport } from '../../../src/core/report/reports.ts';
import type { PlannedRequest, StateRequest } from '../../../src/engine/runtime/ports.ts';
import { converge } from '../../../src/engine/converge/converge.ts';
import { stop } from '../../../src/engine/lifecycle/lifecycle.ts';
import { createMemoryStore, type MemoryStore } from '../../fakes/memory-store.ts';
import { modelHost, type ModelHost } from '../../fakes/model-host.ts';
import { modelPorts, type ModelPorts } from '../../fakes/model-ports.ts';

export interface Lab {
  readonly host: ModelHost;
  readonly store: MemoryStore;
  readonly ports: ModelPorts;
}

export function lab(): Lab {
  const host = modelHost();
  const store = createMemoryStore();
  return { host, store, ports: modelPorts(host, { store }) };
}

const meta = `
all:
  vars: { vm_image: local-mini, vm_cpu: 1, vm_mem: 256MiB, vm_disk: 1GiB }
  hosts:
    10.10.10.10:
      nodename: meta
      vm_disks: [{ path: /data, size: 1GiB, persistent: true }]
`;

export const oneNode = meta;
export const twoNodes = `${meta}    10.10.10.11: { nodename: node-1, vm_disks: [] }\n`;

/** A manifest of `count` small nodes without data disks: meta, node-1, node-2… */
export function plainNodes(count: number): string {
  const hosts = Array.from({ length: count }, (_, index) => {
    return `    10.10.10.${10 + index}: { nodename: ${index === 0 ? 'meta' : `node-${index}`} }`;
  });
  return `
all:
  vars: { vm_image: local-mini, vm_cpu: 1, vm_mem: 256MiB, vm_disk: 1GiB, vm_disks: [] }
  hosts:
${hosts.join('\n')}
`;
}

export function resolved(text: string): ResolvedLab {
  const manifest = parseManifest(text, 'paddock.yml');
  const desired = manifest.ok ? resolveManifest(manifest.value) : manifest;
  if (!desired.ok) throw new Error(JSON.stringify(desired.failures));
  return desired.value;
}

export function upRequest(text: string | null, changes: Partial<PlannedRequest> = {}): PlannedRequest {
  return {
    command: 'up',
    desired: text === null ? null : resolved(text),
    source: { kind: 'stdin', sha256: '0'.repeat(64) },
    userData: new Map(),
    scope: null,
    expectPlan: null,
    savedManifest: text,
    wait: true,
    rollback: false,
    yes: true,
    signal: new AbortController().signal,
    ...changes,
  };
}

export function stateRequest(changes: Partial<StateRequest> = {}): StateRequest {
  return {
    scope: null,
    force: false,
    yes: true,
    deletePersistent: false,
    expectPlan: null,
    wait: true,
    signal: new AbortController().signal,
    ...changes,
  };
}

export async function bringUp(fixture: Lab, text: string): Promise<OperationReport> {
  return valueOf(await converge(fixture.ports, upRequest(text)));
}

/** A running lab whose log of effects starts empty. */
export async function startedLab(text: string): Promise<Lab> {
  const fixture = lab();
  await bringUp(fixture, text);
  fixture.host.effects.length = 0;
  return fixture;
}

/** A stopped lab whose log of effects starts empty. */
export async function stoppedLab(text: string): Promise<Lab> {
  const fixture = await startedLab(text);
  valueOf(await stop(fixture.ports, stateRequest()));
  fixture.host.effects.length = 0;
  return fixture;
}

export const lastState = ({ store }: Lab) => store.history.at(-1);

export function valueOf<T>(result: Result<T>): T {
  if (!result.ok) throw new Error(JSON.stringify(result.failures));
  return result.value;
}

export function reasonsOf(result: Result<unknown>): readonly string[] {
  return result.ok ? [] : result.failures.map((each) => each.reason);
}
