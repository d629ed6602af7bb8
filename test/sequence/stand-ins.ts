// Replaces the VM process, its guest and its switch. Every change to a disk file is left to the real backend.
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { appendFileSync, readFileSync, writeFileSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { vi } from 'vitest';
import * as backend from '../../src/backends/qemu/backend.ts';
import * as processTable from '../../src/backends/qemu/process/process-table.ts';
import * as service from '../../src/backends/service-client/lab-service.ts';
import * as supervisor from '../../src/backends/network/lab-switch.ts';
import { ok } from '../../src/core/errors/result.ts';
import { labPaths } from '../../src/core/state/paths.ts';
import * as ssh from '../../src/host/ssh/guest.ts';
import * as shareServers from '../../src/backends/shares/servers.ts';
import { system } from '../../src/host/system/platform.ts';
import { checkoutCall } from '../fakes/model-checkouts.ts';
import { modelGuest } from '../fakes/model-guest.ts';
import { type ModelHost, modelHost } from '../fakes/model-host.ts';
import { modelHypervisor } from '../fakes/model-hypervisor.ts';
import { modelShareServers } from '../fakes/model-shares.ts';
import { modelService, modelSwitch } from '../fakes/model-switch.ts';
import type { QemuIo } from './qemu-io.ts';

/** Above the largest pid of Linux, so that no stand-in can be mistaken for a process. */
const firstPid = 5_000_000;

/** Returns the host that lists the VMs and the runs of steps. */
export function installStandIns(io: QemuIo): ModelHost {
  const host = { ...modelHost(), nextPid: firstPid };
  const { qemuHypervisor } = backend;
  const { createGuest } = ssh;
  const processes = withVms(system.createProcesses(), host);
  const answers = new Map();
  replace(system, 'createProcesses', () => processes);
  replace(processTable, 'listVms', modelHypervisor(host).listVms);
  replace(ssh, 'createGuest', (dependencies) => standInGuest(createGuest(dependencies), host, io));
  replace(backend, 'qemuHypervisor', (qemuHost) => {
    const real = qemuHypervisor({ ...qemuHost, programs: withCachedInfo(qemuHost.programs, answers) });
    return standInHypervisor(real, host, processes.self());
  });
  replace(shareServers, 'createShareServers', () => modelShareServers(host));
  replace(service, 'createLabService', () => modelService(host));
  replace(supervisor, 'createLabSwitch', () => modelSwitch(host));
  return host;
}

/** A spy would keep the arguments and results of every call of a long run. */
function replace(owner, name, implementation) {
  const spy = vi.spyOn(owner, name).mockImplementation((...args) => {
    spy.mockClear();
    return implementation(...args);
  });
}

function withVms(real, host) {
  const find = (pid) => [...host.vms.values()].find(({ identity }) => identity.pid === pid);
  return {
    ...real,
    inspect: (pid) => (find(pid) ? { kind: 'present', identity: find(pid).identity, argv: [] } : real.inspect(pid)),
    checkLiveness: (identity) => (find(identity.pid) ? 'alive' : real.checkLiveness(identity)),
    findByArguments: () => [],
    readFileLocks: () => () => 'free',
  };
}

/** Most calls of qemu-img ask again about a file whose bytes have not changed. */
function withCachedInfo(programs, answers) {
  return {
    ...programs,
    async run(request) {
      const args = request.arguments;
      if (!/^info -U --output=json -f \w+ \/\S+$/u.test(args.join(' '))) return programs.run(request);
      // Another node's step may have just deleted the file.
      const bytes = await readFile(args.at(-1)).catch(() => null);
      if (bytes === null) return programs.run(request);
      const key = createHash('sha1').update(args.join()).update(bytes).digest('hex');
      if (answers.size > 1000) answers.clear();
      if (!answers.has(key)) answers.set(key, programs.run(request));
      return answers.get(key);
    },
  };
}

const processMethods =
  `features probeAccelerator cachedAccelerator checkNameServer listVms replacedDisks observe inspectVm
  readExitCause discard cont stop pause terminate forwardPorts listForwards servedSshRoute memoryBlockers plugCpus setMemory
  closeForwards forwardProblems setFaults`.split(/\s+/u);

function standInHypervisor(real, host, self) {
  const model = modelHypervisor(host);
  // The backend finds no process, so it uses qemu-img where a running VM would receive a QMP command.
  const offline = (target) => ({ ...target, process: null });
  const needsImageLock = (method) => (permit, request) => {
    assert(!host.vms.has(permit.uuid), `${method} changes a disk that a VM has open`);
    return real[method](permit, request);
  };
  return {
    ...real,
    ...Object.fromEntries(processMethods.map((method) => [method, model[method]])),
    setBackingFile: needsImageLock('setBackingFile'),
    revertDisks: needsImageLock('revertDisks'),
    growDisk: (permit, disk) => real.growDisk(permit, { ...disk, target: offline(disk.target) }),
    deleteSnapshot: (permit, disk) => real.deleteSnapshot(permit, { ...disk, target: offline(disk.target) }),
    deleteSavedVm: (permit, target, files) => real.deleteSavedVm(permit, offline(target), files),
    async launch(_permit, config) {
      const { uuid, cpus, memoryBytes, awaitsMemory } = config;
      assert(!host.vms.has(uuid), `${config.name} is launched twice`);
      host.nextPid += 1;
      const identity = { ...self, pid: host.nextPid };
      host.vms.set(uuid, { identity, state: 'paused', cpus, memoryBytes, config, awaitsMemory, ports: [] });
      // A guest that continues from memory prints nothing.
      appendFileSync(config.serialLog, awaitsMemory ? '' : 'login:\n', { mode: 0o600 });
      return ok(identity);
    },
    async saveVm(permit, target, request) {
      const saved = await real.saveVm(permit, offline(target), request);
      const described = await model.saveVm(permit, target, { ...request, disks: [] });
      if (!saved.ok || described.value.memory === null) return saved;
      writeFileSync(labPaths.savedMemory(request.directory, request.tag), target.name, { mode: 0o600 });
      return ok({ ...saved.value, memory: { ...described.value.memory, sizeBytes: target.name.length } });
    },
    async loadMemory(_permit, { name, uuid }, { directory, tag }) {
      assert.equal(readFileSync(labPaths.savedMemory(directory, tag), 'utf8'), name);
      host.vms.get(uuid).awaitsMemory = false;
      return ok(undefined);
    },
  };
}

function standInGuest(real, host, io) {
  const model = modelGuest(host);
  /** The setup marker and the evidence of steps are on the root disk, so every copy and restore carries them. */
  async function callGuest(method, target, ...args) {
    const vm = host.vms.get(target.uuid);
    assert.equal(vm?.state, 'running', `${method} is called on ${target.name}, which is not running`);
    const isBlocked = [...(vm.diskFaults?.values() ?? [])].some(({ kind }) => kind !== 'disk_iops');
    assert(!isBlocked, `${method} is called on ${target.name}, which has a stalled or failing disk`);
    const before = (await io.readDocument(vm.config.rootDisk)) ?? { marker: [], evidence: [] };
    const guests = new Map([[target.uuid, before.marker]]);
    const steps = {
      ...modelHost().steps,
      ends: host.steps.ends,
      evidence: new Map(before.evidence),
      isOfOneDisk: true,
    };
    const result = await modelGuest({ ...host, guests, steps })[method](target, ...args);
    const after = { marker: guests.get(target.uuid), evidence: [...steps.evidence] };
    if (JSON.stringify(after) !== JSON.stringify(before)) await io.writeDocument(vm.config.rootDisk, after);
    if (steps.runs.length > 0) await executeStep(vm.config, args[0].work);
    return result;
  }
  async function executeStep({ name, rootDisk, dataDisks }, { command, variables }) {
    const [, offset, byte] = /fill (\d+) (\d+)/u.exec(command) ?? [];
    if (offset === undefined) return;
    host.steps.runs.push(`${variables.PADDOCK_STEP} on ${name}`);
    for (const file of [rootDisk, ...dataDisks.map((disk) => disk.file)])
      await io.writeBlock(file, offset, Number(byte));
  }
  const { loginKey, controlKey, readScript } = real;
  return {
    ...model,
    loginKey,
    controlKey,
    readScript,
    pinHostKeys: (entries) => model.pinHostKeys(entries).then(() => real.pinHostKeys(entries)),
    awaitReady: (...args) => callGuest('awaitReady', ...args),
    async capture(target, request) {
      if (host.refusedCheckoutCall && checkoutCall(request)?.[0] === host.refusedCheckoutCall) {
        host.refusedCheckoutCall = undefined;
        request.onConnectionFailure?.('no_login');
        return ok(255);
      }
      if (checkoutCall(request) !== null) return callGuest('capture', target, request);
      // Each task of the upkeep of shares succeeds, and prints only its separator.
      const tasks = String(request.stdin).match(/printf ';'$/gmu);
      if (tasks) return request.onOutput({ from: 'stdout', text: ';'.repeat(tasks.length) }).then(() => ok(0));
      if (!request.command.at(-1).includes('ls steps')) return model.capture(target, request);
      const { evidence } = await io.readDocument(host.vms.get(target.uuid).config.rootDisk);
      await request.onOutput({ from: 'stdout', text: evidence.map(([name]) => `${name}\n`).join('') });
      return ok(0);
    },
    // A probe begins before Paddock can know that the VM has crashed.
    check: (target, ...args) => (host.vms.has(target.uuid) ? callGuest('check', target, ...args) : model.check(target)),
    runScript: (...args) => callGuest('runScript', ...args),
    runStep: (...args) => callGuest('runStep', ...args),
  };
}
