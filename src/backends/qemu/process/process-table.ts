// Recognizes QEMU processes and reads their configuration from their command lines.
import { posix } from 'node:path';
import type { NodeName, Uuid } from '../../../core/base/primitives.ts';
import type { MachineRecord } from '../../../core/state/model.ts';
import type { ListedVm } from '../../../ports/backend.ts';
import type { Processes } from '../../../ports/host.ts';

const accelerators: readonly MachineRecord['accelerator'][] = ['kvm', 'hvf', 'tcg'];

/** Finds QEMU processes in the process table and describes each from its arguments. */
export function listVms(processes: Processes, pid?: number): readonly ListedVm[] {
  const found =
    pid === undefined
      ? processes.findByArguments(['-uuid'])
      : [processes.inspect(pid)].filter((each) => each.kind === 'present');
  return found.flatMap(({ identity, argv }) => {
    const option = (name: string): string => argv[argv.indexOf(name) + 1] ?? '';
    const uuid = option('-uuid') as Uuid;
    if (!isVmProcess({ executable: identity.executable, argv }, uuid)) return [];
    const name = option('-name').replace(/^guest=/u, '') as NodeName;
    const isRestricted = isRestrictedVm(argv);
    return [{ name, uuid, identity, disks: diskFiles(argv), accelerator: acceleratorOf(argv), isRestricted }];
  });
}

export function isRestrictedVm(argv: readonly string[]): boolean {
  return argv.some((arg) => arg.startsWith('{"type":"user",') && arg.includes('"restrict":true'));
}

interface ProcessCommand {
  readonly executable: string | null;
  readonly argv: readonly string[];
}

/**
 * True if the process is a QEMU with this UUID. Checking the program's name excludes commands such as `grep -uuid`.
 * `argv[1]` covers a wrapper script that runs under an interpreter.
 */
export function isVmProcess(command: ProcessCommand, uuid: string): boolean {
  const runsEmulator = [command.executable, command.argv[0], command.argv[1]].some((arg) => isEmulator(arg ?? ''));
  return runsEmulator && hasUuidArgument(command.argv, uuid);
}

export function hasUuidArgument(argv: readonly string[], uuid: string): boolean {
  return argv.some((arg, index) => arg === '-uuid' && argv[index + 1] === uuid);
}

function isEmulator(path: string): boolean {
  const name = posix.basename(path).replace(/ \(deleted\)$/, '');
  return name.startsWith('qemu-system-') || name === 'qemu-kvm';
}

/** Returns the `filename` values of the JSON arguments, in command line order. */
export function diskFiles(argv: readonly string[]): readonly string[] {
  return argv.flatMap(filenamesIn);
}

function filenamesIn(arg: string): readonly string[] {
  const files: string[] = [];
  if (!arg.startsWith('{')) return files;
  try {
    JSON.parse(arg, (key, value: unknown) => {
      if (key === 'filename' && typeof value === 'string') files.push(value);
      return value;
    });
  } catch {
    // A QEMU that Paddock did not start can have arguments that only resemble JSON.
  }
  return files;
}

/** The value of `-accel`. Null if it is absent or not supported. */
export function acceleratorOf(argv: readonly string[]): MachineRecord['accelerator'] | null {
  const [name] = (argv[argv.indexOf('-accel') + 1] ?? '').split(',');
  return argv.includes('-accel') ? (accelerators.find((accelerator) => accelerator === name) ?? null) : null;
}
