// Builds the VM configuration that the backend launches.
import { fail, failure, ok, type Result } from '../../core/errors/result.ts';
import { tapName } from '../../core/network/bridge.ts';
import { isIpv6 } from '../../core/spec/addresses.ts';
import { addedNics, diskSerial } from '../../core/spec/devices.ts';
import { hasRawDisk } from '../../core/spec/disks.ts';
import { compareAccess, withoutAccess } from '../../core/spec/nics.ts';
import { nodeServers, recordedShareTransport, shareSocket, shareTag } from '../../core/shares/model.ts';
import { type AcceleratorReport, nicSocket } from '../../core/spec/vm.ts';
import type { NodeRecord } from '../../core/state/model.ts';
import { labPaths } from '../../core/state/paths.ts';
import { requestedSpec } from '../../core/state/resize.ts';
import { labServerAddresses } from '../../core/state/server-addresses.ts';
import type { PrivateTransport, VmConfig, VmNic } from '../../ports/backend.ts';
import { selectFirmware } from '../inspect/firmware.ts';
import { guestSshPorts } from '../../core/state/ssh-ports.ts';
import { forwardLogin, wantedSshRoute } from '../inspect/forwards.ts';
import { readNodeFile } from '../inspect/node-file.ts';
import { getLab, type NodeContext, macOf } from '../runtime/context.ts';

/** Combines a node's state with the preflight results. */
export async function buildVmConfig(context: NodeContext, record: NodeRecord): Promise<Result<VmConfig>> {
  if (context.host === null) throw new Error('a VM is started only after preflight');
  const { machine, sshPort } = record;
  if (machine === null || sshPort === null) {
    return fail(
      failure('image_chain_broken', { node: context.name, problem: 'has no recorded machine', remedy: null }),
    );
  }
  const { features } = context.host;
  const accelerator = selectAccelerator(context, record) ?? context.host.accelerator;
  const { layout, hypervisor, resources } = context.ports;
  const spec = requestedSpec(record);
  const hostSize = { hostCpus: resources.cpus(), hostMemoryBytes: resources.memory().totalBytes };
  const firmware = await selectFirmware(context.ports, record, features);
  if (!firmware.ok) return firmware;
  // A state that was restored from an older copy must not reopen a node that was closed since.
  const wasClosed = compareAccess(spec, (await readNodeFile(context.ports, record))?.spec ?? {}) > 0;

  return ok({
    ...(wasClosed ? withoutAccess(spec) : spec),
    ...hypervisor.hotplugLimits({ ...spec, ...hostSize, arch: machine.arch, features }),
    name: record.name,
    uuid: record.uuid,
    // The machine type stays pinned, but the accelerator is the one that works on this host now.
    machine: { ...machine, accelerator: accelerator.accelerator, acceleratorReason: accelerator.reason },
    features,
    rootDisk: layout.absolute(labPaths.rootDisk(record.folder)),
    dataDisks: buildDataDisks(context, record),
    shares: buildShares(context, record),
    seed: layout.absolute(labPaths.seed(record.folder)),
    firmware: firmware.value,
    management: {
      mac: macOf(context, record, 'management'),
      sshPort,
      // The relay needs the human monitor. Without it, a node can still run on port 22 of the management NIC.
      sshRoute: features.humanMonitor || guestSshPorts(record).length > 0 ? wantedSshRoute(context, record) : undefined,
      login: forwardLogin(context, record),
      forwards: context.forwards,
      ...(labServerAddresses(context.session.state).some(isIpv6) && { blocksIpv6: true }),
    },
    nics: buildNics(context, record),
    serialLog: layout.absolute(labPaths.serialLog(record.folder)),
    logFile: layout.absolute(labPaths.qemuLog(record.folder)),
    sockets: layout.sockets(record.uuid),
    hasSystemFiles: record.guest?.stages.system === 'ok',
    ...savedHardware(record, features),
  });
}

/**
 * The accelerator that works on this host now, or undefined before preflight. Memory that was saved under emulation
 * stays emulated, because the host's CPU may lack features that the guest uses.
 */
export function selectAccelerator({ host }: NodeContext, record: NodeRecord): AcceleratorReport | undefined {
  const { machine, suspended } = record;
  if (host === null || suspended === undefined || host.accelerator.accelerator === 'tcg') return host?.accelerator;
  const { cpu, emulatedIrqchip } = suspended.memory.hardware;
  // Memory from 0.3 or older records no accelerator. Only HVF has the interrupt controller option.
  const savedWith = cpu?.accelerator ?? (emulatedIrqchip === true ? 'hvf' : machine?.accelerator);
  if (savedWith !== 'tcg') return host.accelerator;
  return { accelerator: 'tcg', reason: 'its memory was saved under software emulation' };
}

/** A suspended node gets the hardware that it was saved with, whatever this host would choose for a new VM. */
function savedHardware({ suspended }: NodeRecord, features: VmConfig['features']): Partial<VmConfig> {
  if (suspended === undefined) return {};
  const { bootCpus, maxCpus, bootMemoryBytes, hotplugMemoryBytes, balloon, multifunctionRng, emulatedIrqchip, cpu } =
    suspended.memory.hardware;
  const savedFeatures = { ...features, freePageReporting: balloon };
  return {
    cpus: bootCpus,
    maxCpus,
    memoryBytes: bootMemoryBytes,
    hotplugMemoryBytes,
    features: savedFeatures,
    usesDefaultIrqchip: emulatedIrqchip !== true,
    savedCpuModel: cpu?.model,
    savedMultifunctionRng: multifunctionRng === true,
    awaitsMemory: true,
  };
}

function buildNics(context: NodeContext, record: NodeRecord): VmConfig['nics'] {
  const { layout, identifiers } = context.ports;
  const transport: PrivateTransport =
    record.labSettings.runtime.network === 'bridge'
      ? { transport: 'bridge', tap: tapName(record.address) }
      : { transport: 'switch', socket: layout.sockets(record.uuid).network };
  const added = addedNics(record, { labId: getLab(context).id, sha256: identifiers.sha256 }).map(
    ({ network, mac }, index): VmNic => ({
      // The switch's supervisor reads the network from the command line of the running VM.
      id: `nic${index}.${network}`,
      mac,
      transport: 'switch',
      socket: nicSocket(layout.sockets(record.uuid), index),
    }),
  );
  return [{ id: 'private', mac: macOf(context, record, 'private'), ...transport }, ...added];
}

/** Uses the transport that the `start_shares` step recorded. */
function buildShares({ ports: { layout } }: NodeContext, record: NodeRecord): VmConfig['shares'] {
  if (recordedShareTransport(record) === '9p') {
    const tag = (index: number): string => shareTag((record.firstShareTag ?? 0) + index);
    return record.spec.shares.map(({ host, readonly }, index) => ({
      transport: '9p',
      tag: tag(index),
      source: host,
      readonly,
    }));
  }
  const socket = (slot: number): string => shareSocket(layout.sockets(record.uuid), slot);
  return nodeServers(record).map(({ tag, slot, isTwin }) => ({
    transport: 'virtiofs',
    tag,
    socket: socket(slot),
    isTwin,
  }));
}

function buildDataDisks(context: NodeContext, record: NodeRecord): VmConfig['dataDisks'] {
  return record.disks.map(({ disk, file }) => ({
    file: context.ports.layout.absolute(file),
    serial: diskSerial(disk, context.ports.identifiers.sha256),
    ...(hasRawDisk(record.spec, disk) && { isRaw: true }),
  }));
}
