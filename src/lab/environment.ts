// The inputs that callers supply to open a lab, and the ports that they get back.
import { existsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { Readable, Writable } from 'node:stream';
import { oneLine } from '../core/base/text.ts';
import type { TextDestination } from '../core/base/wrap.ts';
import type { RemoteRecord } from '../core/remote/record.ts';
import type { OrphanScanPorts } from '../engine/inspect/orphans.ts';
import type { PlanCheckPorts } from '../engine/preflight/findings.ts';
import type { DiskScanPorts } from '../engine/recovery/scan.ts';
import type { EnginePorts } from '../engine/runtime/ports.ts';
import type { Archives } from '../ports/archives.ts';
import type { Console, Hypervisor } from '../ports/backend.ts';
import type { ClientProject } from '../ports/client.ts';
import type { GuestRecords } from '../ports/guest-records.ts';
import type { HostPackages, Identifiers, ManifestFiles, Processes, ScriptFiles } from '../ports/host.ts';
import type { Layout, StateStore } from '../ports/state.ts';

/** Ansible passes no options to an inventory script, so this variable takes the place of `-f`. */
export const manifestVariable = 'PADDOCK_INVENTORY_MANIFEST';

export type Env = { readonly [name: string]: string | undefined };

/** The inputs that locate a lab. */
export interface LabLocation {
  readonly env: Env;
  /** Null if the working directory has been deleted. */
  readonly cwd: string | null;
  /** The lab directory, or null to use PADDOCK_HOME. */
  readonly home: string | null;
  /** The result of `selectLab`, which takes precedence over `home`. */
  readonly selected?: SelectedLab | undefined;
}

export interface SelectedLab {
  /** Null for a lab directory that the user chose. */
  readonly name: string | null;
  readonly home: string;
  /** Null if the lab has no project yet, or was selected by its lab directory. */
  readonly project: string | null;
  /** The recorded identity of the project directory. */
  readonly identity?: string | null;
  /** With `nothing`, the caller is outside every project, and `home` never holds a lab. */
  readonly selectedBy: 'home' | 'name' | 'directory' | 'nothing';
  /** Set if the lab was not registered when the command started. `up` gives it to this project. */
  readonly newProject?: string;
  /** The checkout of the call, if it does not contain the lab's project, such as a nested clone or a submodule. */
  readonly fromRepository?: string | undefined;
  /** The absolute path of the specified or discovered manifest. Null if there is no such project file. */
  readonly manifest: string | null;
  /** Set by `locateLab` if the lab is on a server. `home` then holds only the record and copies of keys. */
  readonly remote?: RemoteRecord & { readonly isRecorded: boolean };
}

/** The project that a directory selected when the library opened it. `name` is its lab, unless another has the name. */
export interface OpenedLab extends Pick<SelectedLab, 'fromRepository'> {
  readonly project: string;
  readonly name: string | null;
  readonly identity: string | null;
}

/** Selects a lab by its directory. */
export function labAt(home: string): SelectedLab {
  return { home, name: null, project: null, selectedBy: 'home', manifest: null };
}

/** The line that identifies a lab in prompts and reports. */
export function describeLab({ name, home, project, remote }: SelectedLab): string {
  const server = remote === undefined ? '' : ` on ${remote.server}`;
  return oneLine(`lab: ${name ?? home}${server}${project === null ? '' : ` (${project})`}`);
}

/** Everything that a caller supplies to build the ports of a lab. */
export interface Environment extends LabLocation {
  /** Its repository stands in for a checkout that is gone. Defaults to `cwd`. */
  readonly fetchDirectory?: string | null;
  readonly signal: AbortSignal;
  readonly streams: Streams;
  readonly openEvents: () => Promise<EnginePorts['events']>;
  /** Defaults to a prompt on the terminal. */
  readonly approver?: EnginePorts['approver'];
  /** The next call of this process has the same signal, and may use the same worker on a server. */
  readonly keepsConnection?: boolean;
}

export interface Streams {
  readonly stdin: Readable & { readonly isTTY?: boolean; readonly setRawMode?: (isRaw: boolean) => unknown };
  readonly stdout: Writable & TextDestination & { readonly rows?: number };
  readonly stderr: Writable & TextDestination & { readonly rows?: number };
}

/** The engine's ports, plus the ports that callers use directly. */
export interface LabPorts extends EnginePorts, Pick<ReadOnlyPorts, 'manifests' | 'client'> {
  readonly console: Console;
  readonly scripts: ScriptFiles;
  readonly packages: HostPackages;
  readonly archives: Archives;
  readonly guestRecords: GuestRecords;
}

/** The ports for commands such as `validate` and `plan`, which never lock or write the state. */
export interface ReadOnlyPorts {
  readonly identifiers: Identifiers;
  readonly manifests: ManifestFiles;
  /** On a server, takes the place of `manifests`. */
  readonly client?: ClientProject;
  readonly layout: Layout;
  readonly store: StateStore;
  readonly processes: Processes;
  readonly routing: LabPorts['routing'];
  /** Read-only access to the host, the lab directory and the image cache, loaded on demand. */
  readonly inspection: () => Promise<OrphanScanPorts & DiskScanPorts & Omit<PlanCheckPorts, 'events'>>;
  /** The cached result of the accelerator probe for guests of this architecture. */
  readonly cachedAccelerator: (arch: 'native' | 'amd64' | 'arm64') => ReturnType<Hypervisor['cachedAccelerator']>;
}

/** Finds the directory that contains `qemu` and `schemas`, both from the source tree and from a bundle. */
export function packageRoot(): string {
  let directory = import.meta.dirname;
  while (!existsSync(join(directory, 'package.json'))) {
    const parent = dirname(directory);
    if (parent === directory) throw new Error(`no package.json above ${import.meta.dirname}`);
    directory = parent;
  }
  return directory;
}
