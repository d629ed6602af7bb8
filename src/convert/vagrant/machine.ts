// Merges the recorded layers of a machine by Vagrant's rules.
import { type Call, isTruthy, optionsOf, type RecordedMachine, textOf } from './recording.ts';
import type { Location } from '../files.ts';
import type { Options } from '../values.ts';
import { Settings } from './settings.ts';

export interface Machine {
  readonly name: string;
  readonly at: Location;
  readonly autostart: boolean;
  readonly isPrimary: boolean;
  /** The plain settings, by a name such as `vm.box`. */
  readonly settings: Settings;
  /** The calls in the blocks of the chosen provider. */
  readonly providerCalls: readonly Call[];
  readonly providers: readonly Call[];
  readonly networks: readonly Entry[];
  readonly folders: readonly Settings[];
  readonly disks: readonly Entry[];
  /** In the order in which they run. */
  readonly provisioners: readonly Provisioner[];
  readonly triggers: readonly Call[];
}

export interface Entry {
  readonly type: string;
  readonly options: Settings;
}

export interface Provisioner extends Entry {
  readonly name: string | null;
}

interface Network extends Entry {
  /** Null for a network that is never merged with another. */
  readonly id: string | null;
}

type Layer = readonly Call[];

export function mergeMachine({ name, at, options, layers }: RecordedMachine): Machine {
  const calls = layers.flat();
  const settings = plainSettings(calls, at);
  const providers = callsNamed('vm.provider', calls);
  return {
    name,
    at,
    autostart: !Object.hasOwn(options, 'autostart') || isTruthy(options['autostart']),
    isPrimary: isTruthy(options['primary']),
    settings,
    providerCalls: providers.flatMap((call) => call.block ?? []),
    providers,
    networks: mergeNetworks(layers),
    folders: mergeFolders(calls, settings),
    disks: callsNamed('vm.disk', calls).map((call) => ({ type: textOf(call.args[0]), options: settingsOf(call) })),
    provisioners: sortProvisioners(mergeProvisioners(layers)),
    triggers: calls.filter(isTrigger),
  };
}

function callsNamed(name: string, calls: readonly Call[]): readonly Call[] {
  return calls.filter((call) => call.name === name);
}

function isTrigger({ name }: Call): boolean {
  return name.startsWith('trigger.');
}

function settingsOf(call: Call): Settings {
  return new Settings(call.at).addOptions(optionsOf(call), call.at).addCalls(call.block ?? []);
}

/** These calls add an entry to a list. Any other call replaces the value of a setting. */
const listCalls = new Set(['vm.provider', 'vm.network', 'vm.synced_folder', 'vm.disk', 'vm.provision']);

function plainSettings(calls: readonly Call[], at: Location): Settings {
  const settings = new Settings(at);
  for (const call of calls) {
    if (listCalls.has(call.name) || isTrigger(call)) continue;
    const name = call.name === 'vm.host_name' ? 'vm.hostname' : call.name;
    settings.addCalls([{ ...call, name }]);
  }
  return settings;
}

/** A network replaces the one with the same ID in an earlier layer, and takes its position. */
function mergeNetworks(layers: readonly Layer[]): readonly Entry[] {
  const merged: Network[] = [];
  for (const network of layers.flatMap(networksOf)) {
    const index = merged.findIndex(({ id }) => id !== null && id === network.id);
    if (index === -1) merged.push(network);
    else merged[index] = network;
  }
  return merged;
}

/** Within a layer, a repeated ID adds its options to the earlier network. */
function networksOf(layer: Layer): readonly Network[] {
  const networks: Network[] = [];
  for (const call of callsNamed('vm.network', layer)) {
    const type = textOf(call.args[0]);
    const id = networkId(type, optionsOf(call));
    const earlier = id === null ? undefined : networks.find((network) => network.id === id);
    if (earlier === undefined) networks.push({ id, type, options: settingsOf(call) });
    else earlier.options.addSettings(settingsOf(call));
  }
  return networks;
}

/** A forwarded port without an `id` is identified by its host side. */
function networkId(type: string, { id, host_ip: address, protocol = 'tcp', host }: Options): string | null {
  if (isTruthy(id)) return `${type}-${textOf(id)}`;
  if (type === 'forwarded_port') return `${type}-${textOf(address)}${textOf(protocol)}${textOf(host)}`;
  return null;
}

/** A folder is identified by its `name`, or else by its guest path. A repeated folder adds to the earlier options. */
function mergeFolders(calls: readonly Call[], settings: Settings): readonly Settings[] {
  const folders = new Map<string, Settings>();
  for (const call of callsNamed('vm.synced_folder', calls)) {
    const [hostpath, guest] = call.args;
    const guestpath = typeof guest === 'string' ? withoutTrailingSlash(guest) : null;
    const options = optionsOf(call);
    const id = textOf(options['name'] ?? guestpath);

    const folder = new Settings(call.at);
    const earlier = folders.get(id);
    if (earlier !== undefined) folder.addSettings(earlier);
    // Repeating a disabled folder enables it again.
    folder.addOptions({ disabled: false, ...options, hostpath, guestpath }, call.at);
    folders.set(id, folder);
  }
  const merged = [...folders.values()];
  if (hasDefaultFolder(folders, settings)) merged.push(defaultFolder(settings.at));
  return merged;
}

function withoutTrailingSlash(path: string): string {
  return path.replace(/(?<=.)\/$/u, '');
}

/** These boxes disable `/vagrant` in their own Vagrantfile. */
const boxesWithoutDefaultFolder = /^(?:generic(?:-\w+)?|roboxes(?:-\w+)?)\//u;

/** Vagrant shares `.` as `/vagrant`, unless the file names that path, or shares `.` elsewhere. */
function hasDefaultFolder(folders: ReadonlyMap<string, Settings>, settings: Settings): boolean {
  if (folders.has('/vagrant')) return false;
  for (const folder of folders.values()) {
    if (folder.take('hostpath') === '.') return false;
  }
  return !boxesWithoutDefaultFolder.test(settings.text('vm.box') ?? '');
}

function defaultFolder(machineAt: Location): Settings {
  const wholeFile = { ...machineAt, line: 0 };
  return new Settings(wholeFile).addOptions({ hostpath: '.', guestpath: '/vagrant' }, machineAt);
}

/**
 * A provisioner overrides the one with the same name in an earlier layer, and inherits its options. It runs at its own
 * position, unless it has `preserve_order`.
 */
function mergeProvisioners(layers: readonly Layer[]): readonly Provisioner[] {
  const merged: Provisioner[] = [];
  for (const provisioner of layers.flatMap(provisionersOf)) {
    const earlier = findNamed(merged, provisioner.name);
    if (earlier === undefined) {
      merged.push(provisioner);
      continue;
    }
    const options = new Settings(provisioner.options.at).addSettings(earlier.options).addSettings(provisioner.options);
    const override = { ...provisioner, options };
    const index = merged.indexOf(earlier);
    if (provisioner.options.flag('preserve_order')) {
      merged[index] = override;
    } else {
      merged.splice(index, 1);
      merged.push(override);
    }
  }
  return merged;
}

/** Within a layer, a repeated name adds its options to the earlier provisioner. */
function provisionersOf(layer: Layer): readonly Provisioner[] {
  const provisioners: Provisioner[] = [];
  for (const call of callsNamed('vm.provision', layer)) {
    const provisioner = readProvisioner(call);
    const earlier = findNamed(provisioners, provisioner.name);
    if (earlier === undefined) provisioners.push(provisioner);
    else earlier.options.addSettings(provisioner.options);
  }
  return provisioners;
}

/** The first argument is the name if the call has a `type` option. Otherwise it is the type. */
function readProvisioner(call: Call): Provisioner {
  const first = textOf(call.args[0]);
  const { type } = optionsOf(call);
  const options = settingsOf(call);
  if (type === undefined) return { name: null, type: first, options };
  return { name: first, type: textOf(type ?? first), options };
}

function findNamed(provisioners: readonly Provisioner[], name: string | null): Provisioner | undefined {
  return name === null ? undefined : provisioners.find((provisioner) => provisioner.name === name);
}

/** Applies `before` and `after`, which name another provisioner, `:each` or `:all`. */
function sortProvisioners(provisioners: readonly Provisioner[]): readonly Provisioner[] {
  const having = (side: 'before' | 'after', target: 'each' | 'all'): readonly Provisioner[] =>
    provisioners.filter(({ options }) => options.text(side) === target);
  // Vagrant runs these three groups in the reverse order of their definition.
  const beforeEach = having('before', 'each').toReversed();
  const afterEach = having('after', 'each').toReversed();
  const afterAll = having('after', 'all').toReversed();

  const sorted = [...having('before', 'all')];
  for (const provisioner of placeByName(provisioners)) sorted.push(...beforeEach, provisioner, ...afterEach);
  return [...sorted, ...afterAll];
}

/** Moves each provisioner next to the one that it names, or to the end if there is none. Omits `:each` and `:all`. */
function placeByName(provisioners: readonly Provisioner[]): readonly Provisioner[] {
  const targetOf = ({ options }: Provisioner): string | null => options.text('before', 'after');
  const placed = provisioners.filter((provisioner) => targetOf(provisioner) === null);
  for (const provisioner of provisioners) {
    const target = targetOf(provisioner);
    if (target === null || target === 'each' || target === 'all') continue;
    const index = placed.findIndex(({ name }) => name === target);
    if (index === -1) placed.push(provisioner);
    else if (provisioner.options.flag('before')) placed.splice(index, 0, provisioner);
    else placed.splice(index + 1, 0, provisioner);
  }
  return placed;
}
