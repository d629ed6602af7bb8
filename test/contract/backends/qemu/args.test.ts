import { expect, test } from 'vitest';
import {
  acceleratorProbes,
  featureQueries,
  machineProfiles,
  parseFeatureReplies,
  probeArgv,
} from '../../../../src/backends/qemu/host/features.ts';
import { vmArgv, vmProcess } from '../../../../src/backends/qemu/process/args.ts';
import type { VmConfig } from '../../../../src/ports/backend.ts';
import { sampleVm } from './sample-vm.ts';

/** Formats the arguments with one option per line. */
function lines(argv: readonly string[]): readonly string[] {
  return argv.reduce<string[]>((all, word) => {
    const last = all.at(-1);
    if (word.startsWith('-') || last === undefined) return [...all, word];
    return [...all.slice(0, -1), `${last} ${word}`];
  }, []);
}

const dropIn = (unit: string, text: string) =>
  `-smbios type=11,value=io.systemd.credential.binary:systemd.unit-dropin.${unit}=${btoa(text)}`;
const emergencyShell = dropIn('emergency.service', '[Service]\nEnvironment=SYSTEMD_SULOGIN_FORCE=1\n');
const deviceTimeout = dropIn('dev-.device', '[Unit]\nJobRunningTimeoutSec=300\n');
const anyLinkOnline = dropIn(
  'systemd-networkd-wait-online.service',
  '[Service]\nExecStart=\nExecStart=/usr/lib/systemd/systemd-networkd-wait-online --any\n',
);
const routeTag = '-smbios type=3,asset=paddock-route:10.0.2.4:10.10.10.7';
const filterTag = '-smbios type=3,version=paddock-filter';
const suspendedDad = `-smbios type=11,value=io.systemd.credential.binary:sysctl.extra=${btoa(
  '-net.ipv6.conf.default.accept_dad = 0\n-net.ipv6.conf.e*.accept_dad = 0\n',
)}`;

test('builds the exact command for an amd64 node without firmware', () => {
  const { executable, argv, logFile } = vmProcess({ ...sampleVm, features: { emulator: '/opt/q/qemu-system-x86_64' } });
  expect([executable, logFile]).toEqual(['/opt/q/qemu-system-x86_64', sampleVm.logFile]);
  expect(lines(argv)).toEqual([
    '-name guest=node-1',
    '-uuid 8f14e45f-ceea-467f-a8d5-0123456789ab',
    '-S',
    '-nodefaults',
    '-no-user-config',
    '-display none',
    '-trace qemu_system_shutdown_request',
    '-machine pc-q35-7.2,vmport=off,graphics=off',
    '-accel tcg,thread=single',
    '-cpu max,la57=off,erms=off,fsrm=off',
    '-smp cpus=2,maxcpus=4,sockets=1,cores=4,threads=1',
    '-m size=1024M',
    emergencyShell,
    deviceTimeout,
    anyLinkOnline,
    suspendedDad,
    '-pidfile /run/p/8f14e45f/l',
    '-chardev socket,id=monitor,path=/run/p/8f14e45f/m,server=on,wait=off',
    '-mon chardev=monitor,mode=control',
    '-chardev socket,id=probe,path=/run/p/8f14e45f/p,server=on,wait=off',
    '-mon chardev=probe,mode=control',
    '-chardev socket,id=relay,path=/run/p/8f14e45f/m.r,server=on,wait=off',
    '-mon chardev=relay,mode=control',
    '-chardev socket,id=console,path=/run/p/8f14e45f/c,server=on,wait=off,logfile=/lab/nodes/node-1-8f14e45f/serial.log,logappend=on',
    '-serial chardev:console',
    '-netdev {"type":"user","id":"management","hostfwd":[{"str":"tcp:127.0.0.1:40122-:22"}],"restrict":true,"ipv6":false}',
    '-device {"driver":"virtio-net-pci","id":"nic-management","netdev":"management","mac":"52:54:aa:bb:cc:0b","romfile":""}',
    '-netdev {"type":"stream","id":"private","server":true,"addr":{"type":"unix","path":"/run/meta.net"}}',
    '-device {"driver":"virtio-net-pci","id":"nic-private","netdev":"private","mac":"52:54:aa:bb:cd:0b","romfile":""}',
    routeTag,
    filterTag,
    '-object {"qom-type":"rng-builtin","id":"entropy"}',
    '-device {"driver":"virtio-rng-pci","rng":"entropy","addr":"3.0","multifunction":true}',
    '-chardev socket,id=root-shell,path=/run/p/8f14e45f/c.r,server=on,wait=off',
    '-device {"driver":"virtio-serial-pci","id":"ports","addr":"3.3","max_ports":2}',
    '-device {"driver":"virtserialport","chardev":"root-shell","name":"paddock.root-shell"}',
    '-device {"driver":"VGA","id":"display","addr":"1f.7","vgamem_mb":4}',
    '-blockdev {"driver":"qcow2","node-name":"root","discard":"unmap","file":{"driver":"file","filename":"/lab/nodes/node-1-8f14e45f/root.qcow2","locking":"on","discard":"unmap"}}',
    '-device {"driver":"virtio-blk-pci","id":"disk-root","drive":"root","serial":"paddock_root","bootindex":1}',
    '-blockdev {"driver":"raw","node-name":"seed","read-only":true,"file":{"driver":"file","filename":"/lab/nodes/node-1-8f14e45f/seed.img","read-only":true}}',
    '-device {"driver":"virtio-blk-pci","id":"disk-seed","drive":"seed","serial":"paddock_seed"}',
    '-blockdev {"driver":"qcow2","node-name":"data0","discard":"unmap","file":{"driver":"file","filename":"/lab/disks/d1.qcow2","locking":"on","discard":"unmap"}}',
    '-device {"driver":"virtio-blk-pci","id":"disk-data0","drive":"data0","serial":"data"}',
  ]);
});

test('a filtered node with its system files still waits for no name server', () => {
  const argv = lines(vmArgv({ ...sampleVm, hasSystemFiles: true }, machineProfiles.amd64));
  expect(argv.filter((line) => line.includes('io.systemd.credential'))).toEqual([anyLinkOnline]);
});

const onBridge = { nics: [{ ...sampleVm.nics[0], transport: 'bridge', tap: 'tap0' }] };
const searchTag = '-smbios type=3,serial=paddock-search:corp.test a,,b';
const closedTag = '-smbios type=3,asset=paddock-route:10.0.2.2:10.0.2.15';

test.each([
  ['by default', {}, [routeTag, filterTag, searchTag]],
  ['with the inventory route', { defaultRoute: 'inventory' }, [routeTag, filterTag, searchTag]],
  ['with a list', { internet: false, destinations: ['a.test'], defaultRoute: 'inventory' }, [routeTag, filterTag]],
  ['of a closed node', { internet: false }, [routeTag]],
  ['of a closed node with the management route', { internet: false, defaultRoute: 'management' }, [closedTag]],
  ['of a closed node on a bridge', { internet: false, ...onBridge }, [closedTag]],
])('the management NIC leads nowhere %s, and the boot waits for no name server', (_, node, tags) => {
  const argv = lines(vmArgv({ ...sampleVm, ...node }, machineProfiles.amd64, ['corp.test', 'a,b']));
  expect(argv.filter((line) => line.includes('"type":"user"'))).toEqual([
    '-netdev {"type":"user","id":"management","hostfwd":[{"str":"tcp:127.0.0.1:40122-:22"}],"restrict":true,"ipv6":false}',
  ]);
  expect(argv.filter((line) => line.startsWith('-smbios type=3,'))).toEqual(tags);
  expect(argv).toContain(anyLinkOnline);
});

test.each([
  ['the management route', { defaultRoute: 'management' }],
  ['a bridge', onBridge],
  ['a bridge, despite the inventory route', { ...onBridge, defaultRoute: 'inventory' }],
])('the management NIC is open with %s', (_, node) => {
  const argv = lines(vmArgv({ ...sampleVm, ...node }, machineProfiles.amd64, ['corp.test']));
  expect(argv.filter((line) => /"type":"user"|^-smbios type=3,/u.test(line))).toEqual([
    '-netdev {"type":"user","id":"management","hostfwd":[{"str":"tcp:127.0.0.1:40122-:22"}],"dnssearch":[{"str":"corp.test"}]}',
  ]);
  expect(argv).not.toContain(anyLinkOnline);
});

test.each([
  { image: 'el10' },
  { image: 'alma9' },
  { image: 'fedora', internet: false },
  { hasSystemFiles: true, defaultRoute: 'management' },
])('a node with %o gets no systemd credentials', (node) => {
  expect(vmArgv({ ...sampleVm, ...node }, machineProfiles.amd64).join(' ')).not.toContain('io.systemd.credential');
});

test.each([
  [{}, false],
  [{ savedMultifunctionRng: true }, true],
  [{ features: { freePageReporting: true } }, true],
])("saved memory with %j has the root shell in the RNG's slot: %s", (saved, expected) => {
  const argv = vmArgv({ ...sampleVm, ...saved, awaitsMemory: true }, machineProfiles.amd64).join(' ');
  expect([argv.includes('multifunction'), argv.includes('paddock.root-shell')]).toEqual([expected, expected]);
});

const arm64Vm: VmConfig = {
  ...sampleVm,
  machine: { ...sampleVm.machine, type: 'virt-7.2', arch: 'arm64', firmware: 'uefi' },
  maxCpus: 2,
  hotplugMemoryBytes: 2 * 1024 * 1024 * 1024,
  dataDisks: [],
  firmware: {
    codeFormat: 'raw',
    code: '/usr/share/AAVMF/AAVMF_CODE.fd',
    vars: '/lab/nodes/node-1-8f14e45f/firmware-vars',
    varsFormat: 'raw',
  },
};

test('builds the exact arguments for an arm64 node with AAVMF and memory headroom', () => {
  expect(lines(vmArgv(arm64Vm, machineProfiles.arm64))).toEqual([
    '-name guest=node-1',
    '-uuid 8f14e45f-ceea-467f-a8d5-0123456789ab',
    '-S',
    '-nodefaults',
    '-no-user-config',
    '-display none',
    '-trace qemu_system_shutdown_request',
    '-blockdev {"driver":"raw","node-name":"firmware-code","read-only":true,"file":{"driver":"file","filename":"/usr/share/AAVMF/AAVMF_CODE.fd","read-only":true}}',
    '-blockdev {"driver":"raw","node-name":"firmware-vars","file":{"driver":"file","filename":"/lab/nodes/node-1-8f14e45f/firmware-vars","locking":"on"}}',
    '-boot menu=on,splash-time=0',
    '-machine virt-7.2,gic-version=max,pflash0=firmware-code,pflash1=firmware-vars',
    '-accel tcg',
    '-cpu max,pauth-impdef=on,lpa2=off',
    '-smp cpus=2,maxcpus=2,sockets=1,cores=2,threads=1',
    '-m size=1024M,maxmem=3072M',
    '-object {"qom-type":"memory-backend-ram","id":"growth","size":2147483648,"reserve":false}',
    emergencyShell,
    deviceTimeout,
    anyLinkOnline,
    suspendedDad,
    '-pidfile /run/p/8f14e45f/l',
    '-chardev socket,id=monitor,path=/run/p/8f14e45f/m,server=on,wait=off',
    '-mon chardev=monitor,mode=control',
    '-chardev socket,id=probe,path=/run/p/8f14e45f/p,server=on,wait=off',
    '-mon chardev=probe,mode=control',
    '-chardev socket,id=relay,path=/run/p/8f14e45f/m.r,server=on,wait=off',
    '-mon chardev=relay,mode=control',
    '-chardev socket,id=console,path=/run/p/8f14e45f/c,server=on,wait=off,logfile=/lab/nodes/node-1-8f14e45f/serial.log,logappend=on',
    '-serial chardev:console',
    '-netdev {"type":"user","id":"management","hostfwd":[{"str":"tcp:127.0.0.1:40122-:22"}],"restrict":true,"ipv6":false}',
    '-device {"driver":"virtio-net-pci","id":"nic-management","netdev":"management","mac":"52:54:aa:bb:cc:0b","romfile":""}',
    '-netdev {"type":"stream","id":"private","server":true,"addr":{"type":"unix","path":"/run/meta.net"}}',
    '-device {"driver":"virtio-net-pci","id":"nic-private","netdev":"private","mac":"52:54:aa:bb:cd:0b","romfile":""}',
    routeTag,
    filterTag,
    '-object {"qom-type":"rng-builtin","id":"entropy"}',
    '-device {"driver":"virtio-rng-pci","rng":"entropy","addr":"3.0","multifunction":true}',
    '-chardev socket,id=root-shell,path=/run/p/8f14e45f/c.r,server=on,wait=off',
    '-device {"driver":"virtio-serial-pci","id":"ports","addr":"3.3","max_ports":2}',
    '-device {"driver":"virtserialport","chardev":"root-shell","name":"paddock.root-shell"}',
    '-device {"driver":"virtio-mem-pci","id":"memory","memdev":"growth","requested-size":0}',
    '-blockdev {"driver":"qcow2","node-name":"root","discard":"unmap","file":{"driver":"file","filename":"/lab/nodes/node-1-8f14e45f/root.qcow2","locking":"on","discard":"unmap"}}',
    '-device {"driver":"virtio-blk-pci","id":"disk-root","drive":"root","serial":"paddock_root","bootindex":1}',
    '-blockdev {"driver":"raw","node-name":"seed","read-only":true,"file":{"driver":"file","filename":"/lab/nodes/node-1-8f14e45f/seed.img","read-only":true}}',
    '-device {"driver":"virtio-blk-pci","id":"disk-seed","drive":"seed","serial":"paddock_seed"}',
  ]);
});

test.each([
  ['kvm', 'amd64', '-cpu host', '-machine pc-q35-7.2,vmport=off,graphics=off'],
  ['hvf', 'arm64', '-cpu host', '-machine virt-7.2,highmem=on,pflash0=firmware-code,pflash1=firmware-vars'],
] as const)('%s on %s takes the CPU and the machine options of its profile', (...row) => {
  const [accelerator, arch, cpu, machine] = row;
  const vm = arch === 'amd64' ? sampleVm : arm64Vm;
  const argv = lines(vmArgv({ ...vm, machine: { ...vm.machine, accelerator } }, machineProfiles[arch]));
  expect(argv).toContain(`-accel ${accelerator}`);
  expect(argv).toContain(cpu);
  expect(argv).toContain(machine);
  expect(argv).toContain(emergencyShell);
  expect(argv.includes(deviceTimeout)).toBe(accelerator === 'tcg');
});

test('preserves paths with commas, spaces, quotes and non-ASCII characters', () => {
  const odd = '/home/a,b c"d\'é/日本';
  const vm: VmConfig = {
    ...sampleVm,
    rootDisk: `${odd}/root.qcow2`,
    seed: `${odd}/seed.img`,
    dataDisks: [{ file: `${odd}/d.qcow2`, serial: 'data' }],
    serialLog: `${odd}/serial.log`,
    sockets: { monitor: `${odd}/m`, probe: `${odd}/p`, console: `${odd}/c`, lock: `${odd}/l` },
    firmware: { code: `${odd}/code`, codeFormat: 'raw', vars: `${odd}/vars`, varsFormat: 'qcow2' },
  };
  const argv = vmArgv(vm, machineProfiles.amd64);
  const filenames = argv
    .filter((word) => word.startsWith('{') && word.includes('"filename"'))
    .map((word) => (JSON.parse(word) as { file: { filename: string } }).file.filename);
  expect(filenames).toEqual(['code', 'vars', 'root.qcow2', 'seed.img', 'd.qcow2'].map((name) => `${odd}/${name}`));
  const doubled = odd.replace(',', ',,');
  expect(argv).toContain(`socket,id=probe,path=${doubled}/p,server=on,wait=off`);
  expect(argv).toContain(
    `socket,id=console,path=${doubled}/c,server=on,wait=off,logfile=${doubled}/serial.log,logappend=on`,
  );
});

test('QEMU listens for SSH and UDP, and leaves TCP forwards to the relay', () => {
  const forwards = [
    { hostAddress: '127.0.0.1', hostPort: 8080, guestPort: 80 },
    { hostAddress: '127.0.0.1', hostPort: 5353, guestPort: 53, protocol: 'udp' },
  ];
  const vm: VmConfig = { ...sampleVm, management: { ...sampleVm.management, forwards } };
  const [netdev] = vmArgv(vm, machineProfiles.amd64).filter((word) => word.includes('hostfwd'));
  expect(JSON.parse(netdev ?? '{}')).toMatchObject({
    hostfwd: [{ str: 'tcp:127.0.0.1:40122-:22' }, { str: 'udp:127.0.0.1:5353-:53' }],
  });
});

test('the balloon reports free pages without taking a PCI slot', () => {
  const argv = vmArgv({ ...sampleVm, features: { freePageReporting: true } }, machineProfiles.amd64);
  const devices = argv.filter((_, index) => argv[index - 1] === '-device').map((device) => JSON.parse(device));
  expect(devices.slice(2, 4)).toMatchObject([
    { driver: 'virtio-rng-pci', addr: '3.0', multifunction: true },
    { driver: 'virtio-balloon-pci', addr: '3.1', 'free-page-reporting': true },
  ]);
});

test.each([
  ['7.2.22', 'amd64', 'tcg', 4, 'tcg,thread=single'],
  ['8.0.5', 'amd64', 'tcg', 2, 'tcg,thread=single'],
  ['8.1.0', 'amd64', 'tcg', 4, 'tcg'],
  ['10.0.2', 'amd64', 'tcg', 4, 'tcg'],
  ['7.2.22', 'amd64', 'tcg', 1, 'tcg'],
  ['7.2.22', 'arm64', 'tcg', 4, 'tcg'],
  ['7.2.22', 'amd64', 'kvm', 4, 'kvm'],
] as const)('QEMU %s for %s with %s and up to %i CPUs gets -accel %s', (...row) => {
  const [version, arch, accelerator, maxCpus, expected] = row;
  const machine = { ...sampleVm.machine, arch, accelerator };
  const vm = { ...sampleVm, cpus: 1, maxCpus, machine, features: { ...sampleVm.features, version } };
  expect(lines(vmProcess(vm).argv)).toContain(`-accel ${expected}`);
});

test.each([
  ['11.1.0', 'arm64', 'hvf', 'hvf,kernel-irqchip=off'],
  ['12.0.0', 'arm64', 'hvf', 'hvf,kernel-irqchip=off'],
  ['11.0.2', 'arm64', 'hvf', 'hvf'],
  ['11.1.0', 'amd64', 'hvf', 'hvf'],
  ['11.1.0', 'arm64', 'kvm', 'kvm'],
] as const)('QEMU %s for %s with %s gets -accel %s in the VM and in the probe', (...row) => {
  const [version, arch, accelerator, expected] = row;
  const vm = { ...sampleVm, machine: { ...sampleVm.machine, arch, accelerator }, features: { version } };
  const probe = { probe: acceleratorProbes[arch], profile: machineProfiles[arch], machine: 'm', image: 'i' };
  expect(lines(vmProcess(vm).argv)).toContain(`-accel ${expected}`);
  expect(lines(probeArgv({ ...probe, accelerator, version }))).toContain(`-accel ${expected}`);
  expect(lines(vmProcess({ ...vm, usesDefaultIrqchip: true }).argv)).toContain(`-accel ${accelerator}`);
});

test.each([
  [[{ name: 'monitor-qmp' }], '-object monitor-qmp,id=qmp-probe,chardev=probe', 0],
  [[], '-mon chardev=probe,mode=control', 3],
])('a QEMU that lists the monitor types %j gets %s', (types, expected, legacyOptions) => {
  const { id } = JSON.parse(featureQueries.split('\n').find((query) => query.includes('monitor-qmp')) ?? '');
  const replies = [
    { id: 'version', return: { qemu: { major: 11, minor: 1, micro: 0 } } },
    { id: 'machines', return: [] },
    { id: 'accelerators', return: [] },
    { id, return: types },
  ];
  const features = parseFeatureReplies(replies.map((reply) => JSON.stringify(reply)).join('\n'), 'pc-q35-');
  const { argv } = vmProcess({ ...sampleVm, features });
  expect(lines(argv)).toContain(expected);
  expect(argv.filter((word) => word === '-mon')).toHaveLength(legacyOptions);
});

test.each([
  ['tcg', 'max,avx=off', 'max,avx=off'],
  ['tcg', undefined, 'max,la57=off'],
  ['kvm', undefined, 'host'],
])('memory under %s with the recorded CPU model %s loads with %s', (accelerator, savedCpuModel, expected) => {
  const vm = { ...sampleVm, machine: { ...sampleVm.machine, accelerator }, awaitsMemory: true, savedCpuModel };
  expect(lines(vmProcess(vm).argv)).toContain(`-cpu ${expected}`);
});

test('arm64 memory without a recorded CPU model loads with LPA2, which its guest may use', () => {
  expect(lines(vmProcess({ ...arm64Vm, awaitsMemory: true }).argv)).toContain('-cpu max,pauth-impdef=on');
});

test('a tap device runs no script', () => {
  const nics = [{ ...sampleVm.nics[0], transport: 'bridge', tap: 'tap0' }];
  expect(lines(vmProcess({ ...sampleVm, nics }).argv)).toContain(
    '-netdev {"type":"tap","id":"private","ifname":"tap0","script":"","downscript":""}',
  );
});
