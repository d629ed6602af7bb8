// Finds out why KVM does not work on this Linux host. Only reads files.
import { accessSync, constants, existsSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { attempt } from '../../../core/base/primitives.ts';
import type { KvmProblem } from '../../../core/spec/vm.ts';
import { errorCodeOrText } from '../../process/runtime-files.ts';

/** In order of precedence: a file hides the files of the same name in later directories. */
const modprobeDirectories = ['/etc', '/run', '/usr/local/lib', '/usr/lib', '/lib'].map((base) => `${base}/modprobe.d`);
const virtualBoxPrograms = ['VirtualBoxVM', 'VBoxHeadless', 'VBoxSDL'];
const groupReadWrite = 0o060;

export interface KvmDiagnosis {
  readonly problem: KvmProblem;
  /** The symptom, followed by the evidence for its cause. */
  readonly detail: string;
}

/** The error code that opening /dev/kvm would give, or null. */
export function kvmAccessError(root = '/'): string | null {
  try {
    accessSync(join(root, 'dev/kvm'), constants.R_OK | constants.W_OK);
    return null;
  } catch (error) {
    return errorCodeOrText(error);
  }
}

/**
 * Names the first obstacle that the user must remove. The device says little about the driver: systemd creates
 * /dev/kvm before any module is loaded, and a container may lack the device of a working driver.
 */
export function diagnoseKvm(symptom: string, root = '/', accessError = kvmAccessError(root)): KvmDiagnosis {
  const found = (problem: KvmProblem, cause?: string): KvmDiagnosis => ({
    problem,
    detail: cause === undefined ? symptom : `${symptom}, and ${cause}`,
  });
  const cpu = readCpu(root);
  const hasDriver = /^ *\d+ kvm$/mu.test(readText(root, '/proc/misc'));
  if (hasDriver && accessError === 'ENOENT') return found('not_passed', "the kernel's KVM driver is loaded");
  if (hasDriver && accessError !== null) {
    const { mode = 0, gid = 0 } = statSync(join(root, 'dev/kvm'), { throwIfNoEntry: false }) ?? {};
    const isForGroup = gid !== 0 && (mode & groupReadWrite) === groupReadWrite;
    return isForGroup ? found('denied') : found('no_group', 'the kvm group has no access to it');
  }
  if (cpu.module === null && /microsoft/iu.test(readText(root, '/proc/sys/kernel/osrelease')))
    return found('wsl', 'WSL2 provides no nested virtualization');
  if (cpu.module === null && cpu.isVirtual) return found('nested', 'this host is a VM without nested virtualization');
  if (cpu.module === null && !hasDriver) return found('absent', 'the CPU offers no virtualization');
  if (hasDriver || cpu.module === null)
    return isVirtualBoxRunning(root) ? found('virtualbox', 'VirtualBox is running a VM') : found('probe_failed');
  const blacklist = findBlacklist(root, cpu.module);
  if (blacklist !== null) return found('blacklisted', blacklist);
  if (isVirtualBoxRunning(root)) return found('virtualbox', 'VirtualBox is running a VM');
  return found('not_loaded', `the module ${cpu.module} is not loaded`);
}

/** An arm64 CPU has no such flags, and its driver is part of the kernel. */
function readCpu(root: string): { readonly module: string | null; readonly isVirtual: boolean } {
  const flags = /^flags\s*:(.*)$/mu.exec(readText(root, '/proc/cpuinfo'))?.[1]?.split(' ') ?? [];
  const isVirtual = flags.includes('hypervisor');
  if (flags.includes('vmx')) return { module: 'kvm_intel', isVirtual };
  return { module: flags.includes('svm') ? 'kvm_amd' : null, isVirtual };
}

/** Says which file or kernel parameter keeps the CPU's module, or the `kvm` module that it needs, from loading. */
function findBlacklist(root: string, cpuModule: string): string | null {
  const parameters = readText(root, '/proc/cmdline').matchAll(/(?:modprobe\.|module_)blacklist=(\S+)/gu);
  const sources = [
    ...modprobeFiles(root).map((file) => ({ source: file, names: blockedModules(readText(root, file)) })),
    { source: 'the kernel command line', names: [...parameters].flatMap(([, list = '']) => list.split(',')) },
  ];
  for (const module of [cpuModule, 'kvm']) {
    const entry = sources.find(({ names }) => names.some((name) => name.replaceAll('-', '_') === module));
    if (entry !== undefined) return `${entry.source} blacklists the module ${module}`;
  }
  return null;
}

function modprobeFiles(root: string): readonly string[] {
  const byName = new Map<string, string>();
  for (const directory of modprobeDirectories) {
    for (const name of listDirectory(root, directory)) {
      if (name.endsWith('.conf') && !byName.has(name)) byName.set(name, join(directory, name));
    }
  }
  return [...byName.values()];
}

/** An `install` line that runs `true` or `false` is the stricter form of a blacklist entry. */
function blockedModules(configuration: string): readonly string[] {
  const entries = /^[ \t]*(?:blacklist[ \t]+(\S+)|install[ \t]+(\S+)[ \t]+\S*\b(?:true|false)\b)/gmu;
  return [...configuration.matchAll(entries)].flatMap(([, listed, replaced]) => listed ?? replaced ?? []);
}

function isVirtualBoxRunning(root: string): boolean {
  if (!existsSync(join(root, 'sys/module/vboxdrv'))) return false;
  const pids = listDirectory(root, '/proc').filter((name) => /^\d+$/u.test(name));
  return pids.some((pid) => virtualBoxPrograms.includes(readText(root, `/proc/${pid}/comm`).trim()));
}

function readText(root: string, path: string): string {
  return attempt(() => readFileSync(join(root, path), 'utf8')) ?? '';
}

function listDirectory(root: string, path: string): readonly string[] {
  return attempt(() => readdirSync(join(root, path)).sort()) ?? [];
}
