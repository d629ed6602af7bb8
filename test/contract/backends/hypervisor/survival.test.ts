import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, afterEach, expect, test } from 'vitest';
import type { Result } from '../../../../src/core/errors/result.ts';
import type { ProcessIdentity } from '../../../../src/core/state/process-identity.ts';
import { bundleScript } from '../../../fakes/bundle-script.ts';
import { installFakeQemu } from '../../../fakes/install-fake-qemu.ts';
import { firstRows } from '../../../setup/tiers.ts';
import { type BackendFixture, createBackendFixture, must } from './fixture.ts';
import { temporaryDirectory } from '../../../fakes/temporary-directory.ts';
import { vmProcess } from '../../../../src/backends/qemu/process/args.ts';

const script = await bundleScript('test/contract/backends/hypervisor/launch-and-die.program.ts');
const fake = installFakeQemu(temporaryDirectory('fake-qemu-'));
let vm: ProcessIdentity | null = null;

afterAll(script.remove);

afterEach(() => {
  if (vm !== null) process.kill(vm.pid, 'SIGKILL');
  vm = null;
});

/** Launches a VM from a command in its own process group, as a shell would start it. */
async function launchFromCommand(bench: BackendFixture): Promise<ChildProcess> {
  const file = join(bench.folder, 'spec.json');
  writeFileSync(file, JSON.stringify(vmProcess(await bench.spec())));
  const command = spawn(process.execPath, [script.path, file], {
    detached: true,
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  const [line] = (await once(command.stdout, 'data')) as [Buffer];
  vm = must(JSON.parse(line.toString()) as Result<ProcessIdentity>);
  return command;
}

test.each(firstRows(1, ['SIGINT', 'SIGHUP', 'SIGTERM', 'SIGKILL'] as const))(
  'the VM survives %s sent to the process group of the command',
  async (signal) => {
    const bench = createBackendFixture({ searchPath: fake.folder });
    const command = await launchFromCommand(bench);
    process.kill(-(command.pid ?? 0), signal);
    await once(command, 'exit');
    await new Promise((resolve) => setTimeout(resolve, 300));
    expect(await bench.hypervisor.observe({ ...bench.target, process: vm })).toMatchObject({
      kind: 'running',
      qmp: 'ours',
      process: 'ours',
      pid: vm?.pid,
    });
    bench.cleanUp();
  },
);
