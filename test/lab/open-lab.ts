import { existsSync, mkdirSync, mkdtempSync, readFileSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { shellQuote } from '../../src/core/base/text.ts';
import type { LabState } from '../../src/core/state/model.ts';
import { labPaths } from '../../src/core/state/paths.ts';
import { type CommandOptions, type Commands, commandsOf, mergeOptions } from './commands.ts';
import { recordLab } from './abandoned-labs.ts';
import { assertNoFailedUnit, mayBoot } from './guest/failed-units.ts';
import { prepareMiniImage } from './images/mini-image.ts';
import { openNetworkNamespace } from './network/network-namespace.ts';
import { type RunningCommand, spawnCommand } from './run-command.ts';
import { asUser, type HostOptions, prepareTestHost, withPrivateHostFiles } from './hosts/test-host.ts';
import { leftoverPids, type VmProcess, vmProcesses } from './processes/vm-processes.ts';
import { parseState } from './state/parse-state.ts';

export interface LabOptions extends HostOptions {
  /** The contents of `paddock.yml` in the working directory. */
  readonly manifest: string;
  /** Where to create the test directory. */
  readonly parent?: string;
  /** The name of the lab directory inside the test directory. */
  readonly homeName?: string;
  /** The image cache. Defaults to the cache shared by the real tests. */
  readonly cache?: string;
  /** The CLI script to run. Defaults to the built CLI. */
  readonly script?: string;
  /** Runs all commands and guests in a network namespace that has only a loopback interface. */
  readonly isolateNetwork?: boolean;
  /** Gives commands their own /dev/net/tun, and `etc-hosts` in the test directory as /etc/hosts. Needs root. */
  readonly isolateHostFiles?: boolean;
  /** After each command that can boot a guest, waits for systemd in the lab's running guests and fails if a unit has. */
  readonly checkUnits?: boolean;
  /** Keeps the warnings about KVM, DNS and the limit on open files in stderr. They depend on the machine that runs the test. */
  readonly showsHostWarnings?: boolean;
}

export type { CommandOptions };

/** A lab in a temporary directory, with methods that run the built CLI on it. */
export interface Lab extends Commands {
  /** Holds all files of the lab. The path is short because it contains sockets. */
  readonly folder: string;
  readonly home: string;
  readonly cache: string;
  readonly manifest: string;
  /** The environment of its commands, before the overrides in their options. Use `with` to change it. */
  readonly env: Readonly<NodeJS.ProcessEnv>;
  /** The command prefix that runs another program on the lab's network. Empty without `isolateNetwork`. */
  readonly enterNetwork: readonly string[];
  /** The command prefix that applies `ordinaryUser` and `qemu10` to another program. It follows `enterNetwork`. */
  readonly enterHost: readonly string[];
  /** The user who runs the commands. */
  readonly uid: number;
  readonly gid: number;
  /** The same lab, with further options for every command. */
  readonly with: (options: CommandOptions) => Lab;
  /** Another lab of the same user, such as a clone. `vms` and `close` cover all labs in the test directory. */
  readonly named: (name: string) => Lab;
  /** The stored state versions, oldest first. */
  readonly documents: () => readonly LabState[];
  /** The latest state. */
  readonly state: () => LabState;
  readonly vms: () => readonly VmProcess[];
  /** Kills the lab's processes, runs the test's cleanup and deletes the directory. Call it even after a failure. */
  readonly close: (undo?: () => void) => Promise<void>;
}

/** Opens a lab. Nothing runs in it yet. */
export function openLab(options: LabOptions): Lab {
  const sourceCache = options.cache ?? prepareMiniImage();
  const folder = mkdtempSync(join(options.parent ?? '/tmp', 'paddock-lab-'));
  recordLab(folder);
  const home = join(folder, options.homeName ?? 'home');
  const manifest = join(folder, 'paddock.yml');
  writeFileSync(manifest, options.manifest);
  mkdirSync(join(folder, 'run'), { mode: 0o700 });
  const host = prepareTestHost(folder, sourceCache, options);
  const { cache, uid, gid } = host;
  const enterAsRoot = [...host.enter, ...(options.isolateHostFiles === true ? withPrivateHostFiles(folder) : [])];
  const enterHost = [...enterAsRoot, ...(options.ordinaryUser === true ? asUser(uid, gid) : [])];
  const children: RunningCommand[] = [];
  const usual = labEnvironment({ folder, home, cache });
  const network = options.isolateNetwork === true ? openNetworkNamespace(folder) : null;
  const enterNetwork = network?.enter ?? [];
  const spawn = (words: readonly string[], how: CommandOptions) => {
    const env = { ...usual, ...how.env };
    const [first, ...rest] = [
      ...enterNetwork,
      ...(how.asRoot === true ? enterAsRoot : enterHost),
      ...(how.under ?? []),
      host.node,
      how.script ?? options.script ?? join(host.checkout, 'dist', 'paddock.cjs'),
      ...words,
    ];
    const command = spawnCommand([first ?? process.execPath, ...rest], { ...how, cwd: how.cwd ?? folder, env });
    children.push(command);
    const shown = options.showsHostWarnings === true ? command : withoutHostWarnings(command);
    return words.includes('--home') ? shown : withoutHomeOption(shown, env['PADDOCK_HOME']);
  };
  const checkUnits = async (args: readonly string[], { env = {} }: CommandOptions) => {
    if (options.checkUnits !== true || !mayBoot(args)) return;
    const commands = commandsOf(spawn, { env });
    const { nodes } = await commands.json('status');
    for (const { name, observed } of nodes) if (observed === 'running') await assertNoFailedUnit(commands, name);
  };
  const labWith = (defaults: CommandOptions): Lab => {
    const directory = defaults.env?.['PADDOCK_HOME'] ?? home;
    const withOptions = (more: CommandOptions) => labWith(mergeOptions(defaults, more));
    return {
      ...{ folder, home: directory, cache, manifest, enterNetwork, enterHost, uid, gid },
      env: Object.freeze({ ...usual, ...defaults.env }),
      ...commandsOf(spawn, defaults, () => consoleTails(directory), checkUnits),
      with: withOptions,
      named: (name) => withOptions({ env: { PADDOCK_HOME: join(folder, '.paddock-labs', name) } }),
      documents: () => documentFiles(join(directory, 'state')).map(readDocument),
      state: () => newestDocument(join(directory, 'state')),
      vms: () => vmProcesses(folder),
      close: (undo) => close(folder, { children, undo }).finally(() => network?.close()),
    };
  };
  return labWith({});
}

function withoutHostWarnings(command: RunningCommand): RunningCommand {
  const strip = (text: string) =>
    text.replace(/^warning: (?:guests (?:use slow software emulation|have no DNS)|a cached share of).*\n/gmu, '');
  return {
    ...command,
    stderr: () => strip(command.stderr()),
    finished: command.finished.then((result) => ({ ...result, stderr: strip(result.stderr) })),
  };
}

/** Suggestions repeat PADDOCK_HOME as an option. The commands of a lab all have the variable, so its tests omit that. */
function withoutHomeOption(command: RunningCommand, home: string | undefined): RunningCommand {
  if (home === undefined) return command;
  const strip = (text: string) => text.replaceAll(`${shellQuote(['paddock', '--home', home])} `, 'paddock ');
  return {
    ...command,
    stdout: () => strip(command.stdout()),
    stderr: () => strip(command.stderr()),
    finished: command.finished.then((each) => ({ ...each, stdout: strip(each.stdout), stderr: strip(each.stderr) })),
  };
}

/** The lab is deleted after the test, so a timeout must show where its guests stopped. */
function consoleTails(home: string): string {
  const nodes = join(home, 'nodes');
  const logs = (existsSync(nodes) ? readdirSync(nodes) : []).map((node) => labPaths.serialLog(join(nodes, node)));
  return logs
    .filter((log) => existsSync(log))
    .map((log) => `${log}:\n${readFileSync(log, 'utf8').slice(-3000)}`)
    .join('\n');
}

function labEnvironment(lab: Pick<Lab, 'folder' | 'home' | 'cache'>): NodeJS.ProcessEnv {
  return {
    PATH: process.env['PATH'],
    HOME: lab.folder,
    LANG: 'C.UTF-8',
    XDG_RUNTIME_DIR: join(lab.folder, 'run'),
    PADDOCK_HOME: lab.home,
    PADDOCK_CACHE: lab.cache,
    PADDOCK_DNS_CHECK: 'off',
    PADDOCK_ROUTE_CHECK: 'off',
    PADDOCK_MIRROR: process.env['PADDOCK_MIRROR'],
  };
}

function documentFiles(folder: string): readonly string[] {
  const names = readdirSync(folder).filter((name) => /^\d{10}\.json$/u.test(name));
  return names.sort().map((name) => join(folder, name));
}

function readDocument(file: string): LabState {
  return parseState(readFileSync(file, 'utf8'));
}

/** Ignores older versions, which may be unreadable. */
function newestDocument(folder: string): LabState {
  const last = documentFiles(folder).at(-1);
  if (last === undefined) throw new Error('the lab has no state');
  return readDocument(last);
}

interface Closing {
  readonly children: readonly RunningCommand[];
  readonly undo: (() => void) | undefined;
}

async function close(folder: string, { children, undo }: Closing): Promise<void> {
  // Kill the group. Otherwise a command outlives strace and writes to the directory during its deletion.
  for (const command of children) await killCommand(command);
  for (let round = 0; round < 100 && leftoverPids(folder).length > 0; round += 1) {
    for (const pid of leftoverPids(folder)) killProcess(pid);
    await sleep(50);
  }
  undo?.();
  rmSync(folder, { recursive: true, force: true });
}

async function killCommand({ child, finished }: RunningCommand): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null || child.pid === undefined) return;
  killProcess(-child.pid);
  await Promise.race([finished.catch(() => undefined), sleep(5_000)]);
}

/** A negative number means a process group. */
function killProcess(pid: number): void {
  try {
    process.kill(pid, 'SIGKILL');
  } catch {
    // The process has already exited.
  }
}
