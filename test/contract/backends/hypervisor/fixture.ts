import { randomUUID } from 'node:crypto';
import { rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { NodeName, Uuid } from '../../../../src/core/base/primitives.ts';
import type { ActionKind, ActionOf } from '../../../../src/core/plan/actions.ts';
import type { ProcessIdentity } from '../../../../src/core/state/process-identity.ts';
import type { Hypervisor, VmConfig, VmTarget } from '../../../../src/ports/backend.ts';
import { createShareServers } from '../../../../src/backends/shares/servers.ts';
import type { Result } from '../../../../src/core/errors/result.ts';
import type { Running } from '../../../../src/core/state/permits.ts';
import { createProcesses } from '../../../../src/host/system/linux.ts';
import { createPrograms } from '../../../../src/host/system/exec.ts';
import { qemuHypervisor } from '../../../../src/backends/qemu/backend.ts';
import type { QemuHost } from '../../../../src/backends/qemu/files.ts';
import { sampleVm } from '../qemu/sample-vm.ts';
import { freePort } from '../../../fakes/free-port.ts';
import { temporaryDirectory } from '../../../fakes/temporary-directory.ts';

/** A directory with the files of one node, and a backend that operates on them. */
export type BackendFixture = ReturnType<typeof createBackendFixture>;

const node = 'node-1' as NodeName;

/** Builds a `Running` value without going through the engine. */
export function runningStep<K extends ActionKind>(
  action: { readonly kind: K } & { readonly [field: string]: string | number | boolean },
): Running<ActionOf<K>> {
  const stillOwned = () => Promise.resolve({ ok: true, value: undefined });
  const whole = { node, uuid: sampleVm.uuid, disk: 'data', diskUuid: sampleVm.uuid, ...action, stillOwned };
  return whole as unknown as Running<ActionOf<K>>;
}

export function must<T>(result: Result<T>): T {
  if (!result.ok) throw new Error(JSON.stringify(result.failures));
  return result.value;
}

/** A backend that soon gives up on a monitor. Use it only for a silent monitor: under load, any monitor is this slow. */
export function impatient(host: QemuHost): Hypervisor {
  return qemuHypervisor({ ...host, monitorTimeoutMs: 300 });
}

export async function launched(bench: BackendFixture): Promise<VmTarget> {
  return { ...bench.target, process: must(await bench.launch()) };
}

/** Creates a fixture under an unusual path, to check that arguments reach QEMU intact. */
export function createBackendFixture(
  change: Partial<QemuHost> = {},
  makeHypervisor: (host: QemuHost) => Hypervisor = qemuHypervisor,
) {
  const directory = temporaryDirectory("pad, d'é-");
  const host: QemuHost = {
    programs: createPrograms(),
    processes: createProcesses(),
    cache: join(directory, 'cache'),
    searchPath: process.env['PATH'] ?? '',
    platform: 'linux',
    arch: 'amd64',
    powerdownTimeoutMs: 1_500,
    memoryStallTimeoutMs: 500,
    ...change,
  };
  const hypervisor = makeHypervisor(host);
  const uuid = randomUUID() as Uuid;
  const sockets = {
    monitor: join(directory, 's/m'),
    probe: join(directory, 's/p'),
    console: join(directory, 's/c'),
    lock: join(directory, 's/l'),
  };
  const rootDisk = join(directory, 'root.qcow2');
  const pids: number[] = [];
  const spec = async (own: Partial<VmConfig> = {}): Promise<VmConfig> => {
    const features = must(await hypervisor.features('amd64'));
    const [type = ''] = features.machines;
    writeFileSync(join(directory, 'seed.img'), Buffer.alloc(1024 * 1024));
    must(
      await hypervisor.createDisk(runningStep({ kind: 'create_data_disk' }), { file: rootDisk, sizeBytes: 2 ** 30 }),
    );
    const files = {
      seed: join(directory, 'seed.img'),
      serialLog: join(directory, 'serial.log'),
      logFile: join(directory, 'qemu.log'),
    };
    const small = { cpus: 1, maxCpus: 1, memoryBytes: 128 * 1024 * 1024, dataDisks: [] };
    const management = { ...sampleVm.management, sshPort: await freePort() };
    const machine = { ...sampleVm.machine, type };
    return {
      ...sampleVm,
      ...small,
      ...files,
      name: node,
      uuid,
      machine,
      management,
      nics: [{ ...sampleVm.nics[0], socket: join(directory, 's/n') }],
      rootDisk,
      sockets,
      features,
      ...own,
    };
  };
  /** Launches the VM and registers it for cleanup. */
  const launch = async (given?: VmConfig): Promise<Result<ProcessIdentity>> => {
    const launched = await hypervisor.launch(runningStep({ kind: 'start_vm' }), given ?? (await spec()), () =>
      Promise.resolve(true),
    );
    if (launched.ok) pids.push(launched.value.pid);
    return launched;
  };
  const cleanUp = (): void => {
    for (const pid of pids.filter((one) => isSameVm(one, uuid, host))) process.kill(pid, 'SIGKILL');
    rmSync(directory, { recursive: true, force: true });
  };
  const target: VmTarget = { uuid, name: node, sockets, process: null, rootDisk };
  /** Changes when the file is replaced, but not when it is written. */
  const fileId = (file: string) => statSync(file).ino;
  return {
    folder: directory,
    host,
    hypervisor,
    shareServers: createShareServers(host),
    uuid,
    target,
    spec,
    launch,
    fileId,
    cleanUp,
  };
}

function isSameVm(pid: number, uuid: string, host: QemuHost): boolean {
  const seen = host.processes.inspect(pid);
  return seen.kind === 'present' && seen.argv.includes(uuid);
}
