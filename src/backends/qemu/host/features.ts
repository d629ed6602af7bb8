// The pure half of capability detection: machine profiles, QMP feature queries and the accelerator probe guest.
// capabilities.ts runs the commands that are defined here.
import * as z from 'zod';
import type { QmpFeatures } from '../../../ports/backend.ts';
import { lastLine } from '../../../core/base/text.ts';
import amd64 from '../../../../qemu/accelerator-probe/amd64.json' with { type: 'json' };
import arm64 from '../../../../qemu/accelerator-probe/arm64.json' with { type: 'json' };
import amd64Profile from '../../../../qemu/machine-profiles/amd64.json' with { type: 'json' };
import arm64Profile from '../../../../qemu/machine-profiles/arm64.json' with { type: 'json' };
import type { MachineRecord } from '../../../core/state/model.ts';
import { hasHumanMonitor, readQmpMessage } from '../monitor/replies.ts';

type Accelerator = MachineRecord['accelerator'];
type PerAccelerator = Readonly<Record<Accelerator, string>>;

/** Architecture-specific command line settings, loaded from qemu/machine-profiles/. */
export interface MachineProfile {
  readonly arch: string;
  /** Prefix of the versioned machine types. */
  readonly machineFamily: string;
  /** Options after the machine type. */
  readonly machineOptions: PerAccelerator;
  readonly cpuModels: PerAccelerator;
  /** The models of Paddock 0.3 and older, where they differ. Memory from those releases records no model. */
  readonly legacyCpuModels?: Partial<PerAccelerator>;
  /** The supported firmware types, default first. */
  readonly firmwares: readonly string[];
  /** The name of QEMU's BIOS image. Null if the architecture has no BIOS. */
  readonly biosFile: string | null;
  readonly cpuHotplug: boolean;
  readonly memoryHotplug: boolean;
  readonly maxCpus: number;
}

/** The shipped profiles, by guest architecture. */
export const machineProfiles = { amd64: amd64Profile, arm64: arm64Profile } as const satisfies {
  readonly [arch: string]: MachineProfile;
};

/** The stdin for `qemu -M none -qmp stdio`. Replies are matched by `id`. */
export const featureQueries: string = [
  { execute: 'qmp_capabilities', id: 'hello' },
  { execute: 'query-version', id: 'version' },
  { execute: 'query-machines', id: 'machines' },
  { execute: 'qom-list-types', arguments: { implements: 'accel', abstract: false }, id: 'accelerators' },
  { execute: 'qom-list-types', arguments: { implements: 'virtio-mem-pci', abstract: false }, id: 'virtioMem' },
  { execute: 'qom-list-types', arguments: { implements: 'virtio-9p-pci', abstract: false }, id: 'nineP' },
  { execute: 'qom-list-types', arguments: { implements: 'monitor-qmp', abstract: false }, id: 'monitors' },
  { execute: 'device-list-properties', arguments: { typename: 'virtio-balloon-pci' }, id: 'balloon' },
  { execute: 'query-commands', id: 'commands' },
  { execute: 'quit', id: 'quit' },
]
  .map((query) => `${JSON.stringify(query)}\n`)
  .join('');

const versionReply = z.lazy(() =>
  z.object({ qemu: z.object({ major: z.number(), minor: z.number(), micro: z.number() }) }),
);
const nameListReply = z.lazy(() => z.array(z.object({ name: z.string(), alias: z.string().optional() })));

/** Parses QEMU's replies to the queries above. Returns the command's name if a required reply is missing. */
export function parseFeatureReplies(transcript: string, machineFamily: string): QmpFeatures | string {
  const replies = repliesById(transcript);
  const version = versionReply.safeParse(replies.get('version')).data?.qemu;
  if (version === undefined) return 'query-version';
  const machines = nameListReply.safeParse(replies.get('machines')).data;
  if (machines === undefined) return 'query-machines';
  const accelerators = nameListReply.safeParse(replies.get('accelerators')).data;
  if (accelerators === undefined) return 'qom-list-types';
  const virtioMem = nameListReply.safeParse(replies.get('virtioMem')).data ?? [];
  const nineP = nameListReply.safeParse(replies.get('nineP')).data ?? [];
  const monitors = nameListReply.safeParse(replies.get('monitors')).data ?? [];
  const balloon = nameListReply.safeParse(replies.get('balloon')).data ?? [];
  const supported = (['kvm', 'hvf', 'tcg'] as const).filter((name) =>
    accelerators.some((type) => type.name === `${name}-accel`),
  );
  return {
    version: [version.major, version.minor, version.micro].join('.'),
    machines: familyMachines(machines, machineFamily),
    accelerators: supported,
    virtioMem: virtioMem.some((type) => type.name.startsWith('virtio-mem-pci')),
    nineP: nineP.some((type) => type.name.startsWith('virtio-9p-pci')),
    freePageReporting: balloon.some(({ name }) => name === 'free-page-reporting'),
    monitorObjects: monitors.some(({ name }) => name === 'monitor-qmp'),
    humanMonitor: hasHumanMonitor(replies.get('commands')),
  };
}

function repliesById(transcript: string): ReadonlyMap<string, unknown> {
  const messages = transcript
    .split('\n')
    .filter((line) => line.trim() !== '')
    .map(readQmpMessage);
  return new Map(
    messages.flatMap((message) =>
      message.kind === 'return' && message.id !== null ? [[message.id, message.value]] : [],
    ),
  );
}

/**
 * Returns the family's machine types: the target of its alias (`q35` or `virt`), then the others, newest first. Vendors
 * have their own version names, such as `pc-q35-rhel9.6.0`.
 */
function familyMachines(machines: z.infer<typeof nameListReply>, family: string): readonly string[] {
  const familyAlias = family.split('-').at(-2);
  const aliased = machines.filter(({ alias }) => alias === familyAlias);
  const others = machines
    .filter(({ name, alias }) => name.startsWith(family) && alias !== familyAlias)
    .toSorted((a, b) => versionRank(b.name) - versionRank(a.name));
  return [...aliased, ...others].map(({ name }) => name);
}

/** Whether this QEMU is at least 7.2, which added JSON `-netdev` arguments and the stream backend. */
export function isSupportedVersion(version: string): boolean {
  return versionRank(version) >= versionRank('7.2');
}

/**
 * Before QEMU 8.1, one TCG thread can keep running code that another has overwritten. Linux patches its own code, so
 * guests with several CPUs then panic or hang. See https://bugs.launchpad.net/bugs/2051965.
 */
export function hasTcgThreadRace(version: string): boolean {
  return versionRank(version) < versionRank('8.1');
}

export const emulatedIrqchipAccelerator = 'hvf,kernel-irqchip=off';

/**
 * The value of `-accel`. Since QEMU 11.1, arm64 guests under HVF get Apple's interrupt controller by default, which
 * needs macOS 15.
 */
export function acceleratorOption(accelerator: Accelerator, profile: MachineProfile, version: string): string {
  const hasAppleIrqchip =
    accelerator === 'hvf' && profile.arch === 'arm64' && versionRank(version) >= versionRank('11.1');
  return hasAppleIrqchip ? emulatedIrqchipAccelerator : accelerator;
}

function versionRank(text: string): number {
  const [, major = 0, minor = 0] = /(\d+)\.(\d+)/.exec(text) ?? [];
  return Number(major) * 1000 + Number(minor);
}

/** Whether `-netdev help` lists the user network, which a build can lack. */
export function listsUserNetwork(help: string): boolean {
  return help.split('\n').some((line) => line.trim() === 'user');
}

/** A tiny firmware image that runs a few instructions and exits QEMU. Its source is in qemu/accelerator-probe/. */
interface AcceleratorProbe {
  readonly imageBytes: number;
  /** The offset of the code in the image. The rest of the image is zeros. */
  readonly at: number;
  /** The machine code, in hexadecimal. */
  readonly hex: string;
  /** QEMU's exit status when the probe runs to completion. */
  readonly successStatus: number;
  /** Extra arguments that let the guest exit QEMU. */
  readonly devices: readonly string[];
}

export const acceleratorProbes = {
  amd64: {
    ...amd64,
    successStatus: 85,
    // With -no-reboot, a guest that triple-faults exits with status 0 instead of looping.
    devices: ['-device', 'isa-debug-exit,iobase=0xf4,iosize=0x04', '-no-reboot'],
  },
  arm64: { ...arm64, successStatus: 0, devices: [] },
} as const satisfies { readonly [arch: string]: AcceleratorProbe };

interface ProbeRun {
  readonly probe: AcceleratorProbe;
  readonly profile: MachineProfile;
  readonly accelerator: Accelerator;
  readonly machine: string;
  /** The version of QEMU. */
  readonly version: string;
  /** The path of the probe's firmware image. */
  readonly image: string;
}

/** The probe uses the same machine type, options and CPU model as a real VM. */
export function probeArgv(run: ProbeRun): readonly string[] {
  return [
    ...['-nodefaults', '-no-user-config', '-display', 'none'],
    ...['-machine', `${run.machine},${run.profile.machineOptions[run.accelerator]}`],
    ...['-accel', acceleratorOption(run.accelerator, run.profile, run.version)],
    ...['-cpu', run.profile.cpuModels[run.accelerator]],
    ...['-m', 'size=64M', '-bios', run.image],
    ...run.probe.devices,
  ];
}

export interface ProbeExit {
  readonly exitStatus: number | null;
  readonly signal: string | null;
  readonly timedOut: boolean;
  /** The last lines only. */
  readonly stderr: string;
}

/** Explains why the probe failed, or returns null if the accelerator works. */
export function describeProbeFailure(
  exit: ProbeExit,
  run: Pick<ProbeRun, 'probe' | 'accelerator'>,
  timeoutMs: number,
): string | null {
  const prefix = run.accelerator === 'kvm' ? '/dev/kvm opens, but' : `${run.accelerator} starts, but`;
  if (exit.timedOut) return `${prefix} a guest in protected mode never finished within ${timeoutMs / 1000} s`;
  if (exit.exitStatus === run.probe.successStatus) return null;
  const reason = lastLine(exit.stderr);
  if (reason !== '') return reason;
  return `${prefix} QEMU exited with ${exit.signal ?? `status ${String(exit.exitStatus)}`} while running a test guest`;
}
