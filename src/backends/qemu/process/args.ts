// Builds the QEMU command line of a VM. Pure: the same configuration always gives the same arguments.
import type { Uuid } from '../../../core/base/primitives.ts';
import { emulatedDeviceTimeoutSeconds } from '../../../core/guest/system-files.ts';
import { findCatalogImage } from '../../../core/image/catalog.ts';
import { filterTag, gatewayAddress, hostAlias, routeTag, searchTag } from '../../../core/network/gateway.ts';
import { rootSerial, seedSerial } from '../../../core/spec/devices.ts';
import { hasInternet, hasInventoryRoute } from '../../../core/spec/nics.ts';
import { managementAddress } from '../../../core/spec/spec.ts';
import { relaySockets, rootShellSocket, type VmSockets } from '../../../core/spec/vm.ts';
import type {
  HotplugLimits,
  HotplugRequest,
  PrivateTransport,
  VmConfig,
  VmNic,
  VmShare,
} from '../../../ports/backend.ts';
import { acceleratorOption, hasTcgThreadRace, type MachineProfile, machineProfiles } from '../host/features.ts';
import { forwardRule, isTcp, shutdownEvent } from '../monitor/replies.ts';

/** The command that runs a VM, and the identity and files that the launcher needs. */
export interface ProcessSpec {
  readonly executable: string;
  readonly argv: readonly string[];
  readonly uuid: Uuid;
  readonly name: string;
  readonly sockets: VmSockets;
  /** Receives QEMU's stdout and stderr. */
  readonly logFile: string;
  /** Receives the guest's console output. */
  readonly serialLog: string;
}

/** Running VMs are recognized by this character device, so its name must not change. */
export const rootShellChardev = 'root-shell';

const mib = 1024 * 1024;
/** The headroom must be a multiple of virtio-mem's block size, which reaches this on hosts with 64 KiB pages. */
const headroomStepBytes = 512 * mib;
/** A VM can grow to this many CPUs even on a smaller host, because CPUs can be overcommitted. */
const minCpuLimit = 4;
/** Guests below this do not boot with a virtio-mem device (seen with Debian kernels). */
const minHotplugGuestBytes = 512 * mib;

export function vmProcess(config: VmConfig, searchDomains: readonly string[] = []): ProcessSpec {
  return {
    executable: config.features.emulator,
    argv: vmArgv(config, machineProfiles[config.machine.arch], searchDomains),
    uuid: config.uuid,
    name: config.name,
    sockets: config.sockets,
    logFile: config.logFile,
    serialLog: config.serialLog,
  };
}

/** The VM starts paused (`-S`), so that it can be identified before it executes any guest code. */
export function vmArgv(
  config: VmConfig,
  profile: MachineProfile,
  searchDomains: readonly string[] = [],
): readonly string[] {
  return [
    // QEMU reads a bare `id` or `noid` as an option of its own. `isOutdatedVm` relies on the key.
    ...['-name', `guest=${config.name}`],
    // The process table is searched for exactly these two arguments.
    ...['-uuid', config.uuid],
    ...['-S', '-nodefaults', '-no-user-config', '-display', 'none'],
    ...(config.awaitsMemory === true ? ['-incoming', 'defer'] : []),
    // Only QEMU knows why it exits, so make it log the cause.
    ...['-trace', shutdownEvent],
    ...machineArgv(config, profile),
    ...systemdArgv(config),
    ...socketArgv(config),
    // PCI slots follow this order. Devices whose number can grow come last, so adding one moves no other.
    ...networkArgv(config, searchDomains),
    ...jsonOption('-object', { 'qom-type': 'rng-builtin', id: 'entropy' }),
    ...rngAndBalloonArgv(config),
    ...addedNicArgv(config),
    ...rootShellArgv(config),
    ...displayArgv(config),
    ...memoryDeviceArgv(config),
    ...sharesArgv(config),
    ...diskArgv('root', config.rootDisk, { serial: rootSerial, bootindex: 1 }),
    // Raw disks precede the seed, so that they are /dev/vdb, /dev/vdc and so on.
    ...dataDisksArgv(config, { raw: true }),
    ...seedArgv(config.seed),
    ...dataDisksArgv(config, { raw: false }),
  ];
}

/** How far a VM can grow without a restart: up to the host's capacity, and at least to the requested size. */
export function hotplugLimits(request: HotplugRequest): HotplugLimits {
  const profile: MachineProfile = machineProfiles[request.arch];
  const cpuLimit = Math.min(profile.maxCpus, Math.max(request.hostCpus, minCpuLimit));
  const maxCpus = profile.cpuHotplug ? Math.max(request.cpus, cpuLimit) : request.cpus;
  const canGrow = profile.memoryHotplug && request.features.virtioMem && request.memoryBytes >= minHotplugGuestBytes;
  const headroomBytes = canGrow ? Math.max(0, request.hostMemoryBytes - request.memoryBytes) : 0;
  return { maxCpus, hotplugMemoryBytes: headroomBytes - (headroomBytes % headroomStepBytes) };
}

function machineArgv(config: VmConfig, profile: MachineProfile): readonly string[] {
  const { accelerator, type } = config.machine;
  // `graphics=off` makes the BIOS copy the screen to the serial port, as UEFI does.
  const firmware = config.firmware === null ? ',graphics=off' : ',pflash0=firmware-code,pflash1=firmware-vars';
  const sharedMemory = needsSharedMemory(config) ? ',memory-backend=ram' : '';
  const maxCpus = String(config.maxCpus);
  return [
    ...firmwareArgv(config.firmware),
    ...['-machine', `${type},${profile.machineOptions[accelerator]}${firmware}${sharedMemory}`],
    ...['-accel', acceleratorValue(config, profile)],
    ...['-cpu', cpuModel(config, profile)],
    // With one socket and one thread per core, hot-plugged CPUs differ only in core-id.
    ...['-smp', `cpus=${config.cpus},maxcpus=${maxCpus},sockets=1,cores=${maxCpus},threads=1`],
    ...memoryArgv(config),
  ];
}

/** A guest reads its CPU features at boot, so saved memory keeps its model. */
function cpuModel({ machine, awaitsMemory, savedCpuModel }: VmConfig, profile: MachineProfile): string {
  const current = profile.cpuModels[machine.accelerator];
  if (awaitsMemory !== true) return current;
  return savedCpuModel ?? profile.legacyCpuModels?.[machine.accelerator] ?? current;
}

function acceleratorValue(config: VmConfig, profile: MachineProfile): string {
  if (needsSingleThread(config)) return 'tcg,thread=single';
  const { accelerator } = config.machine;
  return config.usesDefaultIrqchip === true
    ? accelerator
    : acceleratorOption(accelerator, profile, config.features.version);
}

function needsSingleThread({ machine, features, maxCpus }: VmConfig): boolean {
  return machine.accelerator === 'tcg' && machine.arch === 'amd64' && maxCpus > 1 && hasTcgThreadRace(features.version);
}

function firmwareArgv(firmware: VmConfig['firmware']): readonly string[] {
  if (firmware === null) return [];
  const code = {
    driver: firmware.codeFormat,
    'node-name': 'firmware-code',
    'read-only': true,
    file: { driver: 'file', filename: firmware.code, 'read-only': true },
  };
  const vars = {
    driver: firmware.varsFormat,
    'node-name': 'firmware-vars',
    file: { driver: 'file', filename: firmware.vars, locking: 'on' },
  };
  // edk2 takes its timeout from this option, and otherwise waits 5 s on arm64. `menu=off` keeps that wait.
  return [...jsonOption('-blockdev', code), ...jsonOption('-blockdev', vars), '-boot', 'menu=on,splash-time=0'];
}

/**
 * systemd reads credentials from SMBIOS, from the first boot on: kernel settings since version 252, and drop-ins for its
 * units since 256. Other guests ignore them.
 */
function systemdArgv(config: VmConfig): readonly string[] {
  // systemd does not label credentials, so SELinux denies reading them.
  if (findCatalogImage(config.image)?.family.publisher.hasSelinux === true) return [];
  const dropIns = new Map<string, string>();
  if (config.hasSystemFiles !== true) {
    // Cloud images lock root, so emergency mode would otherwise offer no shell. Only the lab's owner can open the console.
    dropIns.set('emergency.service', '[Service]\nEnvironment=SYSTEMD_SULOGIN_FORCE=1\n');
    if (config.machine.accelerator === 'tcg')
      dropIns.set('dev-.device', `[Unit]\nJobRunningTimeoutSec=${emulatedDeviceTimeoutSeconds}\n`);
  }
  // On recent Ubuntu releases, netplan makes the boot wait for a name server, which a restricted network never names.
  if (isRestricted(config)) {
    const command = '/usr/lib/systemd/systemd-networkd-wait-online --any';
    dropIns.set('systemd-networkd-wait-online.service', `[Service]\nExecStart=\nExecStart=${command}\n`);
  }
  const credentials = new Map([...dropIns].map(([unit, text]) => [`systemd.unit-dropin.${unit}`, text]));
  // qemu/guest/boot-dad.sh undoes this, and replaces it in later boots.
  if (config.hasSystemFiles !== true)
    credentials.set(
      'sysctl.extra',
      ['default', 'e*'].map((name) => `-net.ipv6.conf.${name}.accept_dad = 0\n`).join(''),
    );
  return [...credentials].flatMap(([name, text]) => {
    const credential = `${name}=${Buffer.from(text).toString('base64')}`;
    return ['-smbios', `type=11,value=io.systemd.credential.binary:${credential}`];
  });
}

function memoryArgv(config: VmConfig): readonly string[] {
  const { memoryBytes, hotplugMemoryBytes } = config;
  const size = `size=${memoryBytes / mib}M`;
  const ram = needsSharedMemory(config) ? jsonOption('-object', memoryBackend(config, 'ram', memoryBytes)) : [];
  if (hotplugMemoryBytes === 0) return [...ram, '-m', size];
  const maxmem = `maxmem=${(memoryBytes + hotplugMemoryBytes) / mib}M`;
  // The headroom can be nearly all of the host's memory, so it must not be reserved up front.
  const headroom = { ...memoryBackend(config, 'growth', hotplugMemoryBytes), reserve: false };
  return [...ram, '-m', `${size},${maxmem}`, ...jsonOption('-object', headroom)];
}

function memoryBackend(config: VmConfig, id: string, size: number): object {
  return needsSharedMemory(config)
    ? { 'qom-type': 'memory-backend-memfd', id, size, share: true }
    : { 'qom-type': 'memory-backend-ram', id, size };
}

/** virtiofsd is a separate process that maps all of the guest's memory. */
function needsSharedMemory({ shares }: VmConfig): boolean {
  return shares.some(({ transport }) => transport === 'virtiofs');
}

/**
 * The balloon only reports free pages, and is never inflated. It shares the slot after the NICs with the RNG, so that
 * the addresses and the maximum number of the other devices do not depend on it.
 */
function rngAndBalloonArgv(config: VmConfig): readonly string[] {
  const rng = { driver: 'virtio-rng-pci', rng: 'entropy' };
  if (!sharesRngSlot(config)) return jsonOption('-device', rng);
  const balloon = { driver: 'virtio-balloon-pci', id: 'balloon', addr: '3.1', 'free-page-reporting': true };
  return [
    ...jsonOption('-device', { ...rng, addr: '3.0', multifunction: true }),
    ...(config.features.freePageReporting ? jsonOption('-device', balloon) : []),
  ];
}

/** QEMU refuses saved memory if the RNG has become a multifunction device since. */
function sharesRngSlot({ features, nics, awaitsMemory, savedMultifunctionRng }: VmConfig): boolean {
  return awaitsMemory !== true || savedMultifunctionRng === true || features.freePageReporting || nics.length > 1;
}

/** Takes an unused function of the RNG's slot, so no other device moves, and memory that was saved without it loads. */
function rootShellArgv(config: VmConfig): readonly string[] {
  if (!sharesRngSlot(config)) return [];
  return [
    ...['-chardev', serverChardev(rootShellChardev, rootShellSocket(config.sockets))],
    ...jsonOption('-device', { driver: 'virtio-serial-pci', id: 'ports', addr: '3.3', max_ports: 2 }),
    ...jsonOption('-device', { driver: 'virtserialport', chardev: rootShellChardev, name: 'paddock.root-shell' }),
  ];
}

/**
 * Disks and shares can fill the root bus, so the added NICs are behind a bridge in the slot of the RNG. A node without
 * added NICs has no bridge, so its hardware stays the same.
 */
function addedNicArgv({ nics: [, ...added] }: VmConfig): readonly string[] {
  if (added.length === 0) return [];
  return [
    ...jsonOption('-device', { driver: 'pci-bridge', id: 'nics', addr: '3.2', chassis_nr: 1, shpc: false }),
    ...added.flatMap((nic, index) => labNicArgv(nic, { bus: 'nics', addr: `${(index + 1).toString(16)}.0` })),
  ];
}

/**
 * Under BIOS, Debian's GRUB never starts the kernel without a display. It takes an unused function of the chipset's
 * slot, so no other device moves. Memory that was saved without it still loads, because QEMU accepts additional devices.
 */
function displayArgv({ firmware }: VmConfig): readonly string[] {
  return firmware === null ? jsonOption('-device', { driver: 'VGA', id: 'display', addr: '1f.7', vgamem_mb: 4 }) : [];
}

function memoryDeviceArgv(config: VmConfig): readonly string[] {
  if (config.hotplugMemoryBytes === 0) return [];
  return jsonOption('-device', { driver: 'virtio-mem-pci', id: 'memory', memdev: 'growth', 'requested-size': 0 });
}

/** The serial console and the QMP monitors. A monitor serves one client, so queries and the relay get their own. */
function socketArgv(config: VmConfig): readonly string[] {
  // The console is logged even with no client attached. Appending preserves the output of earlier boots.
  const log = `,logfile=${escapeOption(config.serialLog)},logappend=on`;
  return [
    // QEMU replaces existing sockets before it locks its disks. The pid file lock stops a duplicate earlier.
    ...['-pidfile', config.sockets.lock],
    ...monitorArgv(config, 'monitor', config.sockets.monitor),
    ...monitorArgv(config, 'probe', config.sockets.probe),
    ...monitorArgv(config, 'relay', relaySockets(config.sockets).monitor),
    ...['-chardev', serverChardev('console', config.sockets.console) + log],
    ...['-serial', 'chardev:console'],
  ];
}

/** QEMU 11.1 deprecates `-mon` in favor of monitor objects. */
function monitorArgv({ features }: VmConfig, id: string, path: string): readonly string[] {
  const monitor = features.monitorObjects
    ? ['-object', `monitor-qmp,id=qmp-${id},chardev=${id}`]
    : ['-mon', `chardev=${id},mode=control`];
  return ['-chardev', serverChardev(id, path), ...monitor];
}

function serverChardev(id: string, path: string): string {
  return `socket,id=${id},path=${escapeOption(path)},server=on,wait=off`;
}

/** The first two NICs: management through QEMU's user network, private through the lab's transport. */
function networkArgv(config: VmConfig, searchDomains: readonly string[]): readonly string[] {
  const { management, nics } = config;
  const ssh = { hostAddress: '127.0.0.1', hostPort: management.sshPort, guestPort: 22 };
  // The relay serves the user's TCP forwards.
  const udp = management.forwards.filter((forward) => !isTcp(forward));
  const hostfwd = [ssh, ...udp].map((forward) => ({ str: forwardRule(forward) }));
  const search = searchDomains.length === 0 ? {} : { dnssearch: searchDomains.map((str) => ({ str })) };
  // A restricted network still advertises an IPv6 router, through which connections would hang instead of failing.
  const access = isRestricted(config)
    ? { restrict: true, ipv6: false }
    : { ...search, ...(management.blocksIpv6 === true && { ipv6: false }) };
  return [
    ...jsonOption('-netdev', { type: 'user', id: 'management', hostfwd, ...access }),
    ...nicArgv('management', management.mac),
    ...labNicArgv(nics[0]),
    ...routeArgv(config, searchDomains),
  ];
}

function usesGateway(config: VmConfig): boolean {
  return hasInventoryRoute(config) && config.nics[0].transport === 'switch';
}

/** No filter sees the management NIC, so root in the guest must find no way out there. */
function isRestricted(config: VmConfig): boolean {
  return usesGateway(config) || !hasInternet(config);
}

/** Tells the guest what DHCP does not. A restricted user network names neither a router nor a name server. */
function routeArgv(config: VmConfig, searchDomains: readonly string[]): readonly string[] {
  const chassis = (field: string, value: string): readonly string[] => ['-smbios', `type=3,${field}=${value}`];
  if (!usesGateway(config))
    return hasInternet(config) ? [] : chassis('asset', `${routeTag}${hostAlias}:${managementAddress}`);
  const hasSearchList = hasInternet(config) && searchDomains.length > 0;
  return [
    ...chassis('asset', `${routeTag}${gatewayAddress}:${config.address}`),
    ...(hasInternet(config) || config.destinations ? chassis('version', filterTag) : []),
    ...(hasSearchList ? chassis('serial', `${searchTag}${escapeOption(searchDomains.join(' '))}`) : []),
  ];
}

/** Running VMs on a switch are recognized by this JSON text, so the keys must keep their order. */
export function privateNetdev(network: PrivateTransport, id = 'private'): object {
  switch (network.transport) {
    case 'switch':
      // QEMU listens, so that a new switch can connect to a running VM.
      return { type: 'stream', id, server: true, addr: { type: 'unix', path: network.socket } };
    case 'bridge':
      // An empty name runs no script. QEMU is going to read `no` as the name of a file.
      return { type: 'tap', id, ifname: network.tap, script: '', downscript: '' };
  }
}

function labNicArgv(nic: VmNic, slot: object = {}): readonly string[] {
  return [...jsonOption('-netdev', privateNetdev(nic, nic.id)), ...nicArgv(nic.id, nic.mac, slot)];
}

function nicArgv(netdev: string, mac: string, slot: object = {}): readonly string[] {
  // Guests never boot from the network, and the option ROM's package may not be installed.
  return jsonOption('-device', { driver: 'virtio-net-pci', id: `nic-${netdev}`, netdev, mac, romfile: '', ...slot });
}

/** Like the added NICs, the twins of cached shares are behind a bridge, so they move no other device. */
function sharesArgv(config: VmConfig): readonly string[] {
  const twins = config.shares.filter((share) => share.transport === 'virtiofs' && share.isTwin === true);
  const shares = config.shares.filter((share) => !twins.includes(share));
  const bridge = { driver: 'pci-bridge', id: 'twins', addr: '3.4', chassis_nr: 2, shpc: false };
  return [
    ...shares.flatMap((share, index) => shareArgv(share, `share${index}`, config)),
    ...(twins.length === 0 ? [] : jsonOption('-device', bridge)),
    ...twins.flatMap((twin, index) =>
      shareArgv(twin, `twin${index}`, config, { bus: 'twins', addr: `${index + 1}.0` }),
    ),
  ];
}

/** A virtiofs server must already be listening, or QEMU fails to start. */
function shareArgv(share: VmShare, id: string, { awaitsMemory }: VmConfig, slot: object = {}): readonly string[] {
  if (share.transport === 'virtiofs') {
    // virtiofsd can lose a notification during a pause, and a guest that uses the event index would never send another.
    // Loaded memory keeps the features that its guest chose at boot, and QEMU refuses it unless they are all offered.
    const features = awaitsMemory === true ? {} : { event_idx: false };
    const device = {
      driver: 'vhost-user-fs-pci',
      id: `device-${id}`,
      chardev: id,
      tag: share.tag,
      ...features,
      ...slot,
    };
    return ['-chardev', `socket,id=${id},path=${escapeOption(share.socket)}`, ...jsonOption('-device', device)];
  }
  // security_model=none creates real symlinks, and files owned by the user who runs QEMU.
  // multidevs=remap avoids inode number collisions with file systems mounted below the source.
  const options = `security_model=none,multidevs=remap,readonly=${share.readonly ? 'on' : 'off'}`;
  const device = { driver: 'virtio-9p-pci', id: `device-${id}`, fsdev: id, mount_tag: share.tag };
  return ['-fsdev', `local,id=${id},path=${escapeOption(share.source)},${options}`, ...jsonOption('-device', device)];
}

function diskArgv(id: string, filename: string, device: { serial: string; bootindex?: number }): readonly string[] {
  // locking=on keeps a second VM off the disk even if the state is wrong. `auto` may proceed without a lock.
  const file = { driver: 'file', filename, locking: 'on', discard: 'unmap' };
  return [
    ...jsonOption('-blockdev', { driver: 'qcow2', 'node-name': id, discard: 'unmap', file }),
    ...jsonOption('-device', { driver: 'virtio-blk-pci', id: `disk-${id}`, drive: id, ...device }),
  ];
}

function dataDisksArgv({ dataDisks }: VmConfig, { raw }: { readonly raw: boolean }): readonly string[] {
  return dataDisks.flatMap(({ file, serial, isRaw = false }, index) =>
    isRaw === raw ? diskArgv(`data${index}`, file, { serial }) : [],
  );
}

function seedArgv(filename: string): readonly string[] {
  const file = { driver: 'file', filename, 'read-only': true };
  return [
    ...jsonOption('-blockdev', { driver: 'raw', 'node-name': 'seed', 'read-only': true, file }),
    ...jsonOption('-device', { driver: 'virtio-blk-pci', id: 'disk-seed', drive: 'seed', serial: seedSerial }),
  ];
}

function jsonOption(flag: string, value: object): readonly string[] {
  return [flag, JSON.stringify(value)];
}

/** Escapes a value for QEMU's `key=value,...` syntax, in which a literal comma is doubled. */
function escapeOption(value: string): string {
  return value.replaceAll(',', ',,');
}
