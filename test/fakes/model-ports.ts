import { createHash } from 'node:crypto';
import { basename, dirname, join } from 'node:path';
import type { Event } from '../../src/core/events.ts';
import type { Instant, Uuid } from '../../src/core/base/primitives.ts';
import { fail, ok, type Result } from '../../src/core/errors/result.ts';
import { parseNodeDirectoryName } from '../../src/core/state/paths.ts';
import { decodeDirectoryOwner } from '../../src/core/state/serialize.ts';
import type { EnginePorts } from '../../src/engine/runtime/ports.ts';
import type { Answer, Approver } from '../../src/ports/host.ts';
import type { LabDirectory, Layout, NodeFiles, NodeDirectory, StateStore } from '../../src/ports/state.ts';
import { modelImages } from './model-images.ts';
import { modelShareServers } from './model-shares.ts';
import { modelService, modelSwitch } from './model-switch.ts';
import { createMemoryLockQueue } from './memory-lock-queue.ts';
import { modelCheckouts } from './model-checkouts.ts';
import { modelFrozenFiles } from './model-frozen.ts';
import { modelGuest } from './model-guest.ts';
import { recordEffect, type ModelHost, modelIdentity } from './model-host.ts';
import { modelHypervisor } from './model-hypervisor.ts';
import { modelStepHost } from './model-steps.ts';
import { modelTemplates } from './model-templates.ts';
import { modelCache, modelLabHome } from './model-paths.ts';

export interface ModelPorts extends EnginePorts {
  readonly seen: Event[];
}

/** The modification time of every model file. */
const writtenAt = '2026-01-01T00:00:00.000Z' as Instant;

export const sha256 = (text: string | Uint8Array): string => createHash('sha256').update(text).digest('hex');

export interface ModelOptions {
  readonly store: StateStore;
  readonly answer?: Answer;
  /** The start of the identifier sequence. Use a higher value when continuing from the state of another model. */
  readonly firstIdentifier?: number;
  /** The pid of the command. Any other lock owner counts as dead. */
  readonly pid?: number;
}

/**
 * All engine ports on a model host. The date is fixed and identifiers are sequential, so runs are repeatable. Sleeping
 * advances simulated time, so timeouts expire without a real wait.
 */
export function modelPorts(host: ModelHost, options: ModelOptions): ModelPorts {
  const seen: Event[] = [];
  let made = options.firstIdentifier ?? 0;
  let sleptMs = 0;
  const count = (): string => String((made += 1)).padStart(12, '0');
  return {
    version: '0.0.0-test',
    seen,
    layout: modelLayout,
    clock: {
      now: () => '2026-01-01T00:00:00.000Z' as Instant,
      monotonicMs: () => sleptMs,
      sleep: (ms) => {
        sleptMs += ms;
        return Promise.resolve();
      },
    },
    identifiers: {
      uuid: () => {
        const digits = count();
        // Unique across commands.
        const maker = String(options.pid ?? 1).padStart(4, '0');
        return `${maker}${digits.slice(8)}-0000-4000-8000-${digits}` as Uuid;
      },
      token: () => `token-${count()}`,
      sha256,
    },
    processes: modelProcesses(host, options.pid ?? 1),
    resources: modelResources(host),
    otherLabs: { read: () => Promise.resolve(null), ofOtherCheckouts: () => Promise.resolve([]) },
    store: options.store,
    lockQueue: createMemoryLockQueue(),
    nodeFiles: modelNodeFiles(host),
    home: modelHome(host),
    frozen: modelFrozenFiles(host, modelLayout.absolute('bases')),
    hypervisor: modelHypervisor(host),
    labService: modelService(host),
    labSwitch: modelSwitch(host),
    shareServers: modelShareServers(host),
    shareWatchers: {
      start: async () => ok(undefined),
      hold: async () => ok(undefined),
      prepare: async () => [],
      runUpkeep: async () => [],
      createMountPoints: () => undefined,
      identifyMountPoint: (source, path) => `${source}/${path}`,
      gitEnvironment: {},
      labs: { defaultHome: '/home/user/.paddock', parents: [] },
      inspect: async () => ({
        loginProblem: null,
        exhaustedLimit: null,
        hasOverflowed: false,
        refused: null,
        upkeep: [],
        unwatched: [],
      }),
      stop: async () => ok(undefined),
      claimPorts: async () => ok(undefined),
    },
    checkouts: modelCheckouts(),
    routing: { addresses: () => [], routes: () => [] },
    hostNetwork: {
      inspect: async () =>
        ok({
          owner: { uid: 501, home: modelLayout.home, mac: '02:00:00:00:01:f5' },
          links: [],
          routes: [],
          canOpenTun: true,
        }),
    },
    guest: modelGuest(host),
    rootShell: { query: () => Promise.resolve({ ok: true, value: '' }) },
    stepHost: modelStepHost(host),
    images: modelImages(),
    templates: modelTemplates(host),
    events: { emit: (event) => void seen.push(event) },
    approver: modelApprover(options.answer ?? { kind: 'approved' }),
    logs: { tail: () => Promise.resolve({ ok: true, value: null }) },
  };
}

const modelLayout = {
  home: modelLabHome,
  cache: modelCache,
  absolute: (relative: string) => `${modelLabHome}/${relative}`,
  socketPathLimit: 107,
  sockets: (uuid: Uuid) => ({
    monitor: `/run/p/${uuid.slice(0, 8)}.m`,
    probe: `/run/p/${uuid.slice(0, 8)}.p`,
    console: `/run/p/${uuid.slice(0, 8)}.c`,
    network: `/run/p/${uuid.slice(0, 8)}.net`,
    lock: `/run/p/${uuid.slice(0, 8)}.pid`,
  }),
} as unknown as Layout;

function modelProcesses(host: ModelHost, pid: number): EnginePorts['processes'] {
  return {
    self: () => modelIdentity(pid),
    findByArguments: () => [],
    openFiles: () => null,
    descriptorUsage: () => null,
    readFileLocks: () => () => 'unknown',
    findPortHolder: (_address, port) => {
      const vm = [...host.vms.values()].find(({ ports }) => ports.includes(port));
      return vm === undefined ? null : { pid: vm.identity.pid, name: 'qemu' };
    },
    checkLiveness: (recorded) =>
      recorded.pid === pid || [...host.vms.values()].some((vm) => vm.identity.pid === recorded.pid) ? 'alive' : 'gone',
    inspect: (asked) => {
      const vm = [...host.vms.values()].find((each) => each.identity.pid === asked);
      return vm === undefined ? { kind: 'absent' } : { kind: 'present', identity: vm.identity, argv: [] };
    },
  };
}

function modelResources(host: ModelHost): EnginePorts['resources'] {
  const bytes = 2 ** 40;
  return {
    diskSpace: () => Promise.resolve(ok({ freeBytes: bytes, mountPoint: '/' })),
    memory: () => ({ totalBytes: bytes, availableBytes: bytes }),
    cpus: () => 4,
    uid: () => 501,
    gid: () => 20,
    arch: () => 'amd64',
    canPing: () => true,
    isOnWindowsDrive: () => false,
    freeLoopbackPort: (taken) => Promise.resolve(ok(Math.max(40_000, ...taken) + 1)),
    checkPort: (_address, port) =>
      Promise.resolve([...host.vms.values()].some(({ ports }) => ports.includes(port)) ? 'taken' : null),
  };
}

function modelNodeFiles(host: ModelHost): NodeFiles {
  const write = (file: string, content: string): Promise<Result<void>> => {
    const failures = recordEffect(host, `write ${file}`);
    if (failures !== null) return Promise.resolve(fail(...failures));
    host.files.set(file, content);
    return Promise.resolve(ok(undefined));
  };
  const remove = (file: string): Promise<Result<void>> => {
    const failures = recordEffect(host, `remove ${file}`);
    if (failures !== null) return Promise.resolve(fail(...failures));
    host.files.delete(file);
    return Promise.resolve(ok(undefined));
  };
  return {
    writeNodeRecord: (_running, folder, json) => write(`${folder}/node.json`, json),
    replaceNodeRecord: (_running, folder, json) => write(`${folder}/node.json`, json),
    createHostKey: async (_running, file) => {
      const written = await write(file, 'private key');
      if (written.ok) host.files.set(`${file}.pub`, 'public key');
      return written.ok ? ok(`ssh-ed25519 ${file}`) : written;
    },
    readHostKey: (file) => Promise.resolve(ok({ privateKey: 'private key\n', publicKey: `ssh-ed25519 ${file}` })),
    probe: (file) => {
      const isLog = basename(file) === 'serial.log' && host.ran.has(dirname(file));
      const text = host.files.get(file) ?? (isLog ? 'boot' : undefined);
      if (text !== undefined) return Promise.resolve({ kind: 'file', sizeBytes: text.length, text });
      const isFolder = [...host.files.keys()].some((each) => each.startsWith(`${file}/`));
      return Promise.resolve(isFolder ? { kind: 'other', what: 'folder' } : { kind: 'absent' });
    },
    probeShare: (source) => {
      const found = host.files.get(source) ?? '';
      const problem = found.startsWith('folder') ? null : 'does not exist';
      return Promise.resolve(problem === null ? { problem, identity: found, durableIdentity: found } : { problem });
    },
    missing: (files) => Promise.resolve(ok(files.filter((file) => (host.files.get(file) ?? '') === ''))),
    lastWritten: (files) =>
      Promise.resolve(new Map(files.filter((file) => host.files.has(file)).map((file) => [file, writtenAt]))),
    writeSeed: (_running, file, bytes) => write(file, stripPadding(bytes)),
    removeFile: (_running, file) => remove(file),
    removeSockets: (_running, { sockets }) => remove(sockets[0] ?? ''),
    removeNodeDirectory: (_running, folder) => {
      for (const file of host.files.keys()) if (file.startsWith(`${folder}/paddock-`)) host.files.delete(file);
      return remove(`${folder}/node.json`);
    },
  };
}

const emptyBlock = Buffer.alloc(4096);

/** Strips the zero padding of a volume, because tests copy a lab thousands of times. */
function stripPadding(bytes: Uint8Array): string {
  let end = bytes.length;
  while (end >= emptyBlock.length && emptyBlock.equals(bytes.subarray(end - emptyBlock.length, end)))
    end -= emptyBlock.length;
  while (end > 0 && bytes[end - 1] === 0) end -= 1;
  return Buffer.from(bytes.subarray(0, end)).toString('latin1');
}

function modelHome(host: ModelHost): LabDirectory {
  return {
    listNodeDirectories: () => {
      const folders = [...host.files.keys()].flatMap((file) => /^.*\/nodes\/[^/]+/u.exec(file)?.[0] ?? []);
      const look = (folder: string): NodeDirectory => {
        const name = basename(folder);
        const record = host.files.get(`${folder}/node.json`);
        const made = decodeDirectoryOwner(record ?? '');
        const fallbackName = made !== null || record === undefined ? null : parseNodeDirectoryName(name);
        return { name, identity: made, fallbackName, hasRun: host.ran.has(folder) };
      };
      return Promise.resolve(ok([...new Set(folders)].sort().map(look)));
    },
    listNodeFiles: (directory) => {
      const files = [...host.files].filter(([file]) => file.startsWith(`${modelLayout.absolute(directory)}/`));
      return Promise.resolve(ok(new Map(files.map(([file, text]) => [basename(file), text.length]))));
    },
    diskFiles: () =>
      Promise.resolve(
        ok([...host.files.keys()].flatMap((file) => /disks\/[0-9a-f-]{36}\.qcow2$/u.exec(file)?.[0] ?? []).sort()),
      ),
    isUnused: () => Promise.resolve(host.files.size === 0),
    controlKeys: () => Promise.resolve(ok([])),
    contains: (path) => Promise.resolve(`${path}/`.startsWith(`${modelLayout.home}/`)),
    isInside: (folder) => Promise.resolve(`${modelLayout.home}/`.startsWith(join(folder, '/'))),
    checkErasable: () => {
      const failures = host.failing.get('check home');
      return Promise.resolve(failures === undefined ? ok(undefined) : fail(...failures));
    },
    storeBase: () => Promise.resolve(ok(undefined)),
    pruneBases: () => Promise.resolve(ok(undefined)),
    refuseSymlinks: () => Promise.resolve(ok(undefined)),
    truncateLogs: () => Promise.resolve(ok(undefined)),
    listUnknownFiles: () => Promise.resolve([]),
    erase: () => {
      const failures = recordEffect(host, 'erase home');
      for (const file of host.files.keys()) if (failures === null && file.includes('/bases/')) host.files.delete(file);
      return Promise.resolve(failures === null ? ok(undefined) : fail(...failures));
    },
  };
}

function modelApprover(answer: Answer): Approver {
  return { confirm: () => Promise.resolve(answer) };
}
