// Translates the CPUs, memory and disks of a machine, from its provider blocks and its `disk` calls.
import { bytesPerUnit, formatSize, parseSize, type SizeUnit } from '../../core/spec/units.ts';
import { notNeeded, reportUntranslated, type Rule, ruleFor } from './rules.ts';
import { isRedHatFamily } from './identity.ts';
import type { MachineContext, Overrides } from './project.ts';
import { type Call, isTruthy, listOf, optionsOf, textOf } from './recording.ts';
import type { Location } from '../files.ts';
import { mentions } from './search.ts';
import { Settings } from './settings.ts';

const { MiB, GiB } = bytesPerUnit;

/** Cloud images need more than many boxes did. */
const minMemoryBytes = 512 * MiB;
/** Without the swap space of a box, dnf runs out of memory. */
const minDnfMemoryBytes = GiB;
/** Vagrant never shrinks the disk of a box, so a smaller size leaves the default of `vm_disk`. */
const defaultRootDiskBytes = 64 * GiB;

const nestedRule: Rule = [
  /^(?:nested|--nested-hw-virt)$/u,
  'note',
  "under KVM, a node has the host's CPU features, so nested VMs work if the host allows them",
];

const providerRules: readonly Rule[] = [
  nestedRule,
  [/^gui$/u, 'note', 'nodes have no screen. Use paddock ssh or paddock console'],
  [/^watchdog$/u, 'behavior', 'nodes have no watchdog device. Load the softdog module in a step'],
  [/^(?:boot|--boot\d|--nicbootprio\d+)$/u, 'behavior', 'nodes always boot from their root disk'],
  [
    /^(?:name|title|description|linked_clone\w*|check_guest_additions|functional_vboxsf|auto_nat_dns_proxy|default_nic_type|destroy_unused\w+|default_prefix|driver|uri|host|username|connect_via_ssh|qemu_use_\w+|\w*pool_name|volume_cache|disk_(?:bus|driver)|nic_model_type|nic_adapter_count|(?:graphics|video|sound|management_network)_\w+|keymap|cpu_(?:mode|model|fallback)|machine_type|loader|nvram|random\w*|suspend_mode|autostart|input|channel|memorybacking)$/u,
    'note',
    notNeeded,
  ],
  [
    /^(?:--(?:name|groups|description|ostype|vram|audio\w*|usb\w*|natdns\w+|nictype\d+|nicpromisc\d+|cableconnected\d+|ioapic|pae|hwvirtex|nestedpaging|largepages|vtx\w+|hpet|chipset|firmware|paravirt\S+|rtcuseutc|cpuexecutioncap|clipboard\S*|draganddrop|graphicscontroller|accelerate\w+|vrde\w*|uart\w+|mouse|monitorcount|bioslogo\w+|nat-localhostreachable\d+)|storagectl|setextradata|guestproperty|modifymedium|modifyhd)$/u,
    'note',
    notNeeded,
  ],
];

/** The packages, groups and units of desktops, display managers and X servers. */
const desktopSoftware =
  /\b(?:xfce4?|lxde|lxqt|cinnamon|gnome(?:-(?:core|shell|session))?(?!-)|kde|(?:\w*ubuntu|gnome|mate|plasma|budgie)-desktop|[xl]ubuntu-core|openbox|fluxbox|icewm|i3-wm|lightdm|gdm3?|sddm|xserver-xorg|xorg(?!-)|xinit|startx|graphical\.target|server with gui|x window system|workstation-product)\b/iu;

interface Disk {
  readonly name: string | null;
  readonly sizeBytes: number;
}

/** Returns manifest variables. */
export function translateHardware(
  context: MachineContext,
  image: string | null,
  overrides: Overrides,
): Record<string, unknown> {
  const { machine, provider, report } = context;
  const settings = new Settings(machine.at);
  const attached = provider === 'virtualbox' ? readVirtualBox(context, settings) : readLibvirt(context, settings);
  const cpus = readNumber(context, settings, 'cpus');
  const memoryMiB = readNumber(context, settings, 'memory');
  const rootDiskBytes = readRootDisk(context, settings);
  const disks = [...readDiskCalls(context), ...attached];
  reportDesktop(context, settings);
  reportUntranslated(report, settings, { kind: 'setting', prefix: `${provider} `, rules: providerRules });
  reportOtherProviders(context);
  const memoryBytes = Math.ceil((memoryMiB ?? 2048) / 2) * 2 * MiB;
  const neededBytes = isRedHatFamily(image) ? minDnfMemoryBytes : minMemoryBytes;
  if (memoryBytes < neededBytes && overrides.memoryBytes === null) {
    const message = `was raised to ${formatSize(neededBytes)}, which the image needs`;
    report.note('machine', 'memory', settings.locate('memory'), message);
  }
  return {
    vm_cpu: overrides.cpus ?? cpus ?? (provider === 'libvirt' ? 1 : 2),
    vm_mem: formatSize(overrides.memoryBytes ?? Math.max(memoryBytes, neededBytes)),
    ...(rootDiskBytes !== null && rootDiskBytes > defaultRootDiskBytes && { vm_disk: formatSize(rootDiskBytes) }),
    vm_disks: disks.map(({ name, sizeBytes }, index) => ({
      name: name !== null && /^[a-z][\w-]{0,19}$/iu.test(name) ? name : `disk${index + 1}`,
      size: formatSize(Math.ceil(sizeBytes / MiB) * MiB),
      fs: 'none',
    })),
  };
}

/** Many files open a window only to watch the boot, so a screen matters only to a machine with a desktop. */
function reportDesktop(context: MachineContext, settings: Settings): void {
  const { machine, provider, report } = context;
  const name = provider === 'virtualbox' ? 'gui' : 'graphics_type';
  if (!isTruthy(settings.peek(name)) || settings.peek(name) === 'none') return;
  if (!/desktop/iu.test(machine.settings.text('vm.box') ?? '') && !mentions([context], desktopSoftware)) return;
  settings.take(name);
  const message = 'nodes have no screen. To see the desktop, install a VNC or RDP server, and add its port to vm_ports';
  report.behavior('setting', `${provider} ${name}`, settings.locate(name), message);
}

function readVirtualBox({ machine, report }: MachineContext, settings: Settings): readonly Disk[] {
  const sizes = new Map<string, number | null>();
  const attached = new Map<string, Location>();
  for (const call of machine.providerCalls) {
    if (call.name !== 'customize') {
      settings.addCalls([call]);
      continue;
    }
    const [command = '', ...words] = listOf(call.args.at(-1)).map(textOf);
    const flags = flagsOf(words);
    const medium = flags['--medium'] ?? 'none';
    if (command === 'modifyvm') {
      const { '--cpus': cpus, '--memory': memory, ...others } = flags;
      settings.addOptions({ ...others, ...(cpus && { cpus }), ...(memory && { memory }) }, call.at);
    } else if (/^create(?:hd|medium|vdi)$/u.test(command)) {
      sizes.set(flags['--filename'] ?? '', sizeOf(flags['--size'], 'MiB') ?? sizeOf(flags['--sizebyte'], 'B'));
    } else if (command === 'storageattach' && /^(?:none|emptydrive|additions)$/u.test(medium)) {
      report.note('disk', 'virtualbox storageattach', call.at, notNeeded);
    } else if (command === 'storageattach' && flags['--type'] !== 'dvddrive') {
      attached.set(medium, call.at);
    } else if (words.includes('shareable')) {
      report.behavior('disk', 'shareable', call.at, unshared);
    } else if (flags['--resize'] === undefined) {
      const [level, message] = ruleFor(command, providerRules);
      report[level]('setting', `virtualbox ${command}`, call.at, message);
    } else {
      report.behavior('disk', `virtualbox ${command}`, call.at, 'was not applied. Set vm_disk, or a size in vm_disks');
    }
  }
  return [...attached].flatMap(([medium, at]) => {
    const sizeBytes = sizes.get(medium) ?? sizes.get(medium.replace(/\.vdi$/u, '')) ?? null;
    if (sizeBytes !== null) return { name: null, sizeBytes };
    const message = 'attaches a disk that the machine does not create. Add it to vm_disks; disk import can fill it';
    report.behavior('disk', 'virtualbox storageattach', at, message);
    return [];
  });
}

const unshared = 'nodes cannot share a disk, so each has its own. Export one over iSCSI or NBD from a node';

function flagsOf(words: readonly string[]): Readonly<Record<string, string>> {
  const split = words.flatMap((word) => /^(--[^=]+)=(.*)$/su.exec(word)?.slice(1) ?? word);
  return Object.fromEntries(
    split.flatMap((word, index) => (word.startsWith('--') ? [[word, split[index + 1] ?? ''] as const] : [])),
  );
}

function readLibvirt({ machine, report }: MachineContext, settings: Settings): readonly Disk[] {
  const isDisk = (call: Call): boolean => call.name === 'storage' && optionsOf(call)['device'] !== 'cdrom';
  settings.addCalls(machine.providerCalls.filter((call) => !isDisk(call)));
  return machine.providerCalls.filter(isDisk).map((call) => {
    const options = new Settings(call.at).addOptions(optionsOf(call), call.at);
    const sizeBytes = sizeOf(options.take('size'), 'GiB') ?? 10 * GiB;
    const rules: readonly Rule[] = [
      [/^shareable$/u, 'behavior', unshared],
      [/^(?:serial|wwn)$/u, 'behavior', 'the disk has another name in /dev/disk/by-id. Check the scripts that use it'],
      [/^/u, 'note', notNeeded],
    ];
    reportUntranslated(report, options, { kind: 'disk', prefix: 'libvirt storage ', rules });
    return { name: null, sizeBytes };
  });
}

function readDiskCalls({ machine, report }: MachineContext): readonly Disk[] {
  return machine.disks.flatMap(({ type, options }) => {
    if (options.flag('primary')) return [];
    const sizeBytes = type === 'disk' ? sizeOf(options.take('size'), 'B') : null;
    if (sizeBytes === null) {
      report.behavior('disk', `vm.disk ${type}`, options.at, 'only a disk with a size can be converted');
      return [];
    }
    const name = options.text('name');
    reportUntranslated(report, options, {
      kind: 'disk',
      prefix: 'vm.disk ',
      rules: [[/^disk_ext$|__/u, 'note', notNeeded]],
    });
    return { name, sizeBytes };
  });
}

function readRootDisk({ machine }: MachineContext, settings: Settings): number | null {
  const primary = machine.disks.findLast(({ options }) => options.flag('primary'));
  const sizes = [
    sizeOf(primary?.options.take('size'), 'B'),
    sizeOf(machine.settings.take('disksize.size'), 'MiB'),
    sizeOf(settings.take('machine_virtual_size'), 'GiB'),
  ];
  return sizes.find((size) => size !== null) ?? null;
}

/** In Vagrant, `GB` is a binary unit. */
function sizeOf(value: unknown, bareUnit: SizeUnit): number | null {
  const size = parseSize(textOf(value).replace(/(?<=[KMGT])B$/iu, ''), bareUnit);
  return size === null || size.amount === 0 ? null : size.amount * bytesPerUnit[size.unit];
}

function readNumber({ report }: MachineContext, settings: Settings, name: 'cpus' | 'memory'): number | null {
  const value = settings.take(name);
  const number = Math.floor(Number.parseFloat(textOf(value)));
  if (number >= 1) return number;
  const message = `is ${JSON.stringify(value)}, so a default applies. Set ${name === 'cpus' ? 'vm_cpu' : 'vm_mem'}`;
  if (value !== undefined) report.behavior('machine', name, settings.locate(name), message);
  return null;
}

/** Vagrant too uses the blocks of only one provider. */
function reportOtherProviders({ machine, provider, report }: MachineContext): void {
  const isConfigured = machine.providers.some(({ args }) => args[0] === provider);
  for (const { args, at } of machine.providers.filter((call) => call.args[0] !== provider)) {
    const name = textOf(args[0]);
    const remedy = /^(?:virtualbox|libvirt)$/u.test(name)
      ? `To use this block, convert with --provider ${name}`
      : 'Check vm_cpu, vm_mem and vm_disks';
    const message = `was not read, because the conversion is for ${provider}. ${remedy}`;
    report[isConfigured ? 'note' : 'behavior']('setting', `vm.provider ${name}`, at, message);
  }
}
