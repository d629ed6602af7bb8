// Runs `up`, `snapshot save` and `destroy` on simulated VMs with the real state store. Prints what each one cost.
import { statSync } from 'node:fs';
import { join } from 'node:path';
import { converge } from '../../src/engine/commands/nodes/apply.ts';
import { destroy } from '../../src/engine/commands/nodes/destroy.ts';
import { saveSnapshot } from '../../src/engine/commands/snapshots/save.ts';
import { createStateStore } from '../../src/host/state/store.ts';
import { createIdentifiers } from '../../src/host/system/clock-ids.ts';
import { createProcesses } from '../../src/host/system/linux.ts';
import { modelHost } from '../../test/fakes/model-host.ts';
import { modelPorts } from '../../test/fakes/model-ports.ts';
import { plainNodes, stateRequest, upRequest, valueOf } from '../../test/unit/engine/lab.ts';

const [home, count, cpus] = process.argv.slice(2);
if (home === undefined || cpus === undefined) throw new Error('usage: scale.program FOLDER NODES CPUS');
const store = createStateStore({
  layout: { absolute: (relative) => join(home, relative) },
  version: 'bench',
  identifiers: createIdentifiers(),
  processes: createProcesses(),
});
let writtenBytes = 0;
const commit: typeof store.commit = async (...args) => {
  const committed = await store.commit(...args);
  const name = `${String(valueOf(committed).version).padStart(10, '0')}.json`;
  writtenBytes += statSync(join(home, 'state', name)).size;
  return committed;
};
const model = modelPorts(modelHost(), { store: { ...store, commit } });
const ports = { ...model, resources: { ...model.resources, cpus: () => Number(cpus) } };

const commands = {
  up: () => converge(ports, upRequest(plainNodes(Number(count)))),
  'snapshot save': () => saveSnapshot(ports, { ...stateRequest(), name: 'base', diskOnly: false }),
  destroy: () => destroy(ports, stateRequest()),
};
const costs: Record<string, { durationMs: number; writtenBytes: number }> = {};
for (const [name, run] of Object.entries(commands)) {
  writtenBytes = 0;
  const startedMs = performance.now();
  const { status, failures } = valueOf(await run());
  if (status !== 'complete') throw new Error(JSON.stringify(failures));
  costs[name] = { durationMs: performance.now() - startedMs, writtenBytes };
}
process.stdout.write(`${JSON.stringify(costs)}\n`);
