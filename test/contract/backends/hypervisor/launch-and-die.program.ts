import { readFileSync } from 'node:fs';
import type { ProcessSpec } from '../../../../src/backends/qemu/process/args.ts';
import { createProcesses } from '../../../../src/host/system/linux.ts';
import { launchVm } from '../../../../src/backends/qemu/process/launch.ts';

// Launches a VM from the given process spec, prints its identity and waits to be killed.
const spec = JSON.parse(readFileSync(process.argv[2] ?? '', 'utf8')) as ProcessSpec;
const launched = await launchVm(spec, {
  lock: { stillOwned: () => Promise.resolve({ ok: true, value: undefined }) },
  canKill: () => Promise.resolve(true),
  processes: createProcesses(),
});
process.stdout.write(`${JSON.stringify(launched)}\n`);
setInterval(() => undefined, 60_000);
