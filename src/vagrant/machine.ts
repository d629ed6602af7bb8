// Merges the recorded layers of a machine by Vagrant's rules.
import { type Call, isTruthy, type Location, optionsOf, type RecordedMachine, textOf } from './recording.ts';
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

const listCalls = /^(?:vm\.(?:provider|network|synced_folder|disk|provision)$|trigger\.)/u;

export function mergeMachine({ name, at, options, layers }: RecordedMachine): Machine {
  const calls = layers.flat();
  const named = (wanted: string): readonly Call[] => calls.filter((call) => call.name === wanted);
  const plain = calls
    .filter((call) => !listCalls.test(call.name))
    .map((call) => (call.name === 'vm.host_name' ? { ...call, name: 'vm.hostname' } : call));
  const settings = new Settings(at).addCalls(plain);
  return {
    name,
    at,
    autostart: !Object.hasOwn(options, 'autostart') || isTruthy(options['autostart']),
    isPrimary: isTruthy(options['primary']),
    settings,
    providerCalls: named('vm.provider').flatMap((call) => call.block ?? []),
    providers: named('vm.provider'),
    networks: mergeNetworks(layers),
    folders: mergeFolders(named('vm.synced_folder'), settings),
    disks: named('vm.disk').map((call) => ({ type: textOf(call.args[0]), options: settingsOf(call) })),
    provisioners: sortProvisioners(layers.map(provisionersOf).reduce(mergeProvisioners, [])),
    triggers: calls.filter((call) => call.name.startsWith('trigger.')),
  };
}

function settingsOf(call: Call): Settings {
  return new Settings(call.at).addOptions(optionsOf(call), call.at).addCalls(call.block ?? []);
}

/** A repeated ID adds to the entry within a layer, and replaces the entry of an earlier layer. */
function mergeNetworks(layers: RecordedMachine['layers']): readonly Entry[] {
  const merged = new Map<unknown, Entry>();
  for (const calls of layers) {
    const own = new Map<unknown, Entry>();
    for (const call of calls.filter(({ name }) => name === 'vm.network')) {
      const type = textOf(call.args[0]);
      const { id, host_ip: address, protocol = 'tcp', host } = optionsOf(call);
      const implied = type === 'forwarded_port' ? `${type}-${[address, protocol, host].map(textOf).join('')}` : call;
      const key = isTruthy(id) ? `${type}-${textOf(id)}` : implied;
      own.set(key, { type, options: own.get(key)?.options.addSettings(settingsOf(call)) ?? settingsOf(call) });
    }
    for (const [key, entry] of own) merged.set(key, entry);
  }
  return [...merged.values()];
}

/** These boxes disable `/vagrant` in their own Vagrantfile. */
const boxesWithoutDefaultFolder = /^(?:generic(?:-\w+)?|roboxes(?:-\w+)?)\//u;

/** `/vagrant` is added unless the file names that path, or shares `.` elsewhere. */
function mergeFolders(calls: readonly Call[], settings: Settings): readonly Settings[] {
  const folders = new Map<string, Settings>();
  for (const call of calls) {
    const [hostpath, guest] = call.args;
    const guestpath = typeof guest === 'string' ? guest.replace(/(?<=.)\/$/u, '') : null;
    const key = textOf(optionsOf(call)['name'] ?? guestpath);
    const options = new Settings(call.at).addSettings(folders.get(key) ?? new Settings(call.at));
    folders.set(key, options.addOptions({ disabled: false, ...optionsOf(call), hostpath, guestpath }, call.at));
  }
  const all = [...folders.values()];
  if (folders.has('/vagrant') || all.some((folder) => folder.take('hostpath') === '.')) return all;
  if (boxesWithoutDefaultFolder.test(settings.text('vm.box') ?? '')) return all;
  const { at } = settings;
  return [...all, new Settings({ ...at, line: 0 }).addOptions({ hostpath: '.', guestpath: '/vagrant' }, at)];
}

function provisionersOf(calls: readonly Call[]): readonly Provisioner[] {
  const provisioners: Provisioner[] = [];
  for (const call of calls.filter(({ name }) => name === 'vm.provision')) {
    const [first, { type }] = [textOf(call.args[0]), optionsOf(call)];
    const name = type === undefined ? null : first;
    const earlier = provisioners.find((each) => name !== null && each.name === name);
    if (earlier === undefined) provisioners.push({ name, type: textOf(type ?? first), options: settingsOf(call) });
    else earlier.options.addSettings(settingsOf(call));
  }
  return provisioners;
}

/** An override takes the settings of its namesake, but runs at its own position unless it has `preserve_order`. */
function mergeProvisioners(outer: readonly Provisioner[], inner: readonly Provisioner[]): readonly Provisioner[] {
  const kept: Provisioner[] = [];
  let added = inner;
  for (const provisioner of outer) {
    const override = added.find(({ name }) => name !== null && name === provisioner.name);
    if (override === undefined) {
      kept.push(provisioner);
      continue;
    }
    const options = new Settings(override.options.at).addSettings(provisioner.options).addSettings(override.options);
    const keepsPosition = override.options.flag('preserve_order');
    if (keepsPosition) kept.push({ ...override, options });
    added = added.flatMap((each) => (each !== override ? each : keepsPosition ? [] : { ...override, options }));
  }
  return [...kept, ...added];
}

/** Applies `before` and `after`, which name another provisioner, `:each` or `:all`. */
function sortProvisioners(provisioners: readonly Provisioner[]): readonly Provisioner[] {
  const having = (side: 'before' | 'after', target: string): Provisioner[] =>
    provisioners.filter(({ options }) => options.text(side) === target);
  const sorted = provisioners.filter(({ options }) => options.text('before', 'after') === null);
  for (const provisioner of provisioners) {
    const target = provisioner.options.text('before', 'after');
    if (target === null || target === 'each' || target === 'all') continue;
    const index = sorted.findIndex(({ name }) => name === target);
    sorted.splice(index < 0 ? sorted.length : index + (provisioner.options.flag('before') ? 0 : 1), 0, provisioner);
  }
  const [beforeEach, afterEach] = [having('before', 'each').reverse(), having('after', 'each').reverse()];
  return [
    ...having('before', 'all'),
    ...sorted.flatMap((provisioner) => [...beforeEach, provisioner, ...afterEach]),
    ...having('after', 'all').reverse(),
  ];
}
