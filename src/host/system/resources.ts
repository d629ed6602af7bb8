// Reports the host's free disk space, memory, CPUs and ports.
import { createSocket } from 'node:dgram';
import { statfs } from 'node:fs/promises';
import { createServer } from 'node:net';
import { availableParallelism, cpus, freemem, release, totalmem } from 'node:os';
import { setFlagsFromString } from 'node:v8';
import { fail, failure, ok, type Result } from '../../core/errors/result.ts';
import type { Protocol } from '../../core/spec/spec.ts';
import type { HostResources, PortProblem } from '../../ports/host.ts';
import { mountPointOf, nearestExisting, tryFileOperation } from '../files/fs.ts';
import { system } from './platform.ts';

/** Below the kernel's ephemeral range, so that an outgoing connection cannot take a stopped node's port. */
export const portRange = { first: 20_000, count: 12_000 };
const maxPortAttempts = 200;

export function createHostResources(): HostResources {
  return {
    diskSpace,
    memory,
    cpus: availableParallelism,
    cpuIdentity,
    canPing: () => system.canPing(),
    isOnWindowsDrive: (path) => system.isOnWindowsDrive(path),
    uid: () => process.getuid?.() ?? 0,
    gid: () => process.getgid?.() ?? 0,
    arch: () => (process.arch === 'arm64' ? 'arm64' : 'amd64'),
    freeLoopbackPort,
    checkPort: probePort,
  };
}

/** A hypervisor, a firmware setting or a microcode update can remove features without changing the model's name. */
function cpuIdentity(): string {
  const features = system.cpuFeatureDigest();
  return `${cpus()[0]?.model ?? ''} ${release()}${features === null ? '' : ` (features ${features})`}`;
}

function diskSpace(path: string): Promise<Result<{ readonly freeBytes: number; readonly mountPoint: string }>> {
  return tryFileOperation({ path, doing: 'determine the free space' }, async () => {
    const stats = await statfs(nearestExisting(path));
    return { freeBytes: stats.bavail * stats.bsize, mountPoint: mountPointOf(path) };
  });
}

function memory(): ReturnType<HostResources['memory']> {
  const [totalBytes, limitBytes] = [totalmem(), process.constrainedMemory()];
  return {
    totalBytes,
    availableBytes: system.availableMemoryBytes() ?? freemem(),
    ...(limitBytes > 0 && limitBytes < totalBytes && { belowLimitBytes: process.availableMemory() }),
  };
}

async function freeLoopbackPort(taken: readonly number[]): Promise<Result<number>> {
  for (let attempt = 0; attempt < maxPortAttempts; attempt += 1) {
    const port = portRange.first + Math.floor(Math.random() * portRange.count);
    if (!taken.includes(port) && (await probePort('127.0.0.1', port)) === null) return ok(port);
  }
  return fail(failure('port_taken', { port: portRange.first, address: '127.0.0.1', holder: null }));
}

const problemByErrno: { readonly [code: string]: PortProblem } = {
  EACCES: 'privileged',
  EADDRNOTAVAIL: 'no such address',
  EAFNOSUPPORT: 'no such address',
};

/** Returns null if the port can be bound now. It is not reserved, so another process may still take it. */
async function probePort(address: string, port: number, protocol: Protocol = 'tcp'): Promise<PortProblem | null> {
  if (protocol === 'udp') return probeUdp(address, port);
  const problem = await probeTcp(address, port);
  if (problem !== null || !system.allowsOverlappingListeners) return problem;
  // The bind succeeded, but a forward could still take connections away from another listener.
  return system.createProcesses().findPortHolder(address, port, protocol) === null ? null : 'taken';
}

function probeUdp(address: string, port: number): Promise<PortProblem | null> {
  return new Promise((resolve) => {
    const socket = createSocket('udp4');
    const finish = (problem: PortProblem | null): void => {
      socket.close(() => {
        resolve(problem);
      });
    };
    socket.once('error', ({ code = '' }: NodeJS.ErrnoException) => {
      finish(problemByErrno[code] ?? 'taken');
    });
    socket.bind({ address, port, exclusive: true }, () => {
      finish(null);
    });
  });
}

function probeTcp(address: string, port: number): Promise<PortProblem | null> {
  return new Promise((resolve) => {
    const server = createServer();
    server.once('error', ({ code = '' }: NodeJS.ErrnoException) => {
      resolve(problemByErrno[code] ?? 'taken');
    });
    server.listen({ host: address, port, exclusive: true }, () => {
      server.close(() => {
        resolve(null);
      });
    });
  });
}

/**
 * Stops V8's young generation from growing, which lowers the peak memory of a large `up`.
 * Meant for long-running commands. Short read-only commands are faster with the default.
 */
export function limitHeapGrowth(): void {
  setFlagsFromString('--semi-space-growth-factor=1');
}

/** For a command that holds much data. By default, V8 lets the heap grow to four times the data that is in use. */
export function collectGarbageEarly(): void {
  limitHeapGrowth();
  setFlagsFromString('--heap-growing-percent=20');
}
