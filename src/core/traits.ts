// The traits of every operation and CLI command. A name that is missing here does not compile.

interface Traits {
  /** `optional` accepts a name that no lab has. `unused` acts on a machine, whichever lab is selected. */
  readonly lab: 'required' | 'optional' | 'unused';
  /**
   * - `host`: images, packages, the lab registry or the user's configuration.
   * - `guest`: whatever the user does in a session.
   * - `lab`: the lab's state or disks.
   * - `nodes`: like `lab`, and also the set of nodes or their ports, so the SSH configuration is updated afterwards.
   */
  readonly changes: 'nothing' | 'host' | 'guest' | 'lab' | 'nodes';
  /** It can discard disk data. */
  readonly discards: boolean;
  /** How much it reads of the manifest in `-f`. Only with `files` may a server ask for the files and secrets of its steps. */
  readonly manifest: 'none' | 'definitions' | 'files';
  /** Where it runs for a remote lab. With `both`, the client has its own part in `api/remote/operations.ts`. */
  readonly runsOn: 'client' | 'server' | 'both';
  /** The field of the request that names a large file on the client. */
  readonly transfer: { readonly direction: 'upload' | 'download'; readonly field: string } | null;
  /** Null if the history never has an operation of this name. */
  readonly history: HistoryTraits | null;
  /** The command that an error names after an interrupted change. Null for the operation's own name. */
  readonly reportedAs: string | null;
}

interface HistoryTraits {
  /** It stops VMs anyway, so it can take over an interrupted start or stop. */
  readonly stopsVms: boolean;
  /** An argument that the history does not record, and without which the command cannot be repeated. */
  readonly omits: 'disk' | 'other side' | null;
}

const query = {
  lab: 'required',
  changes: 'nothing',
  discards: false,
  manifest: 'none',
  runsOn: 'server',
  transfer: null,
  history: null,
  reportedAs: null,
} as const satisfies Traits;

const hostQuery = { ...query, lab: 'unused' } as const;
const hostChange = { ...hostQuery, changes: 'host' } as const;
const clientQuery = { ...query, runsOn: 'client' } as const;
const clientChange = { ...clientQuery, changes: 'host' } as const;
const session = { ...query, changes: 'guest', runsOn: 'both' } as const;
const labChange = { ...query, changes: 'lab' } as const;
const snapshotChange = { ...labChange, history: { stopsVms: false, omits: null } } as const;
const diskChange = { ...labChange, discards: true, history: { stopsVms: false, omits: 'disk' } } as const;
const copy = { ...labChange, history: { stopsVms: false, omits: 'other side' } } as const;
const nodeChange = { ...query, changes: 'nodes', history: { stopsVms: false, omits: null } } as const;
const stoppingChange = { ...nodeChange, history: { stopsVms: true, omits: null } } as const;
const discardingChange = { ...stoppingChange, discards: true } as const;

const upload = { direction: 'upload', field: 'file' } as const;

export const traits = {
  validate: { ...clientQuery, lab: 'optional', manifest: 'definitions' },
  plan: { ...query, lab: 'optional', manifest: 'files' },
  up: { ...nodeChange, lab: 'optional', manifest: 'files', runsOn: 'both' },
  resize: { ...nodeChange, manifest: 'files' },
  recreate: { ...discardingChange, manifest: 'files' },
  'recreate preview': { ...query, manifest: 'files' },
  reload: { ...stoppingChange, manifest: 'files' },
  provision: { ...labChange, manifest: 'files' },
  'provision --script': { ...labChange, reportedAs: 'provision' },

  start: nodeChange,
  stop: stoppingChange,
  'stop preview': query,
  restart: stoppingChange,
  suspend: nodeChange,
  resume: nodeChange,
  destroy: discardingChange,
  purge: { ...discardingChange, lab: 'optional' },
  'destroy preview': query,
  // They run `purge` or `stop` in each lab.
  'purge --missing': { ...clientChange, lab: 'unused' },
  'stop --all-labs': { ...clientChange, lab: 'unused' },
  unprotect: labChange,

  'snapshot save': snapshotChange,
  'snapshot list': query,
  'snapshot restore': discardingChange,
  'snapshot delete': { ...snapshotChange, discards: true },
  'snapshot preview': query,
  clone: { ...copy, runsOn: 'both' },
  export: { ...copy, transfer: { direction: 'download', field: 'file' } },
  import: { ...copy, lab: 'optional', changes: 'nodes', runsOn: 'both', transfer: upload },
  'remove if empty': labChange,

  'disk list': query,
  'disk export': { ...query, transfer: { direction: 'download', field: 'to' } },
  'disk import': { ...diskChange, transfer: upload },
  'disk restore': diskChange,
  'disk delete-snapshot': diskChange,
  'disk delete': diskChange,
  'disk preview': query,
  'disk import preview': { ...query, transfer: upload },

  'image list': hostQuery,
  'image info': hostQuery,
  'image pull': hostChange,
  'image update': hostChange,
  'image build': hostChange,
  'image import': { ...hostChange, transfer: upload },
  'image commit': copy,
  'image rm': hostChange,
  'image prune': hostChange,

  'network status': { ...query, lab: 'optional', manifest: 'definitions' },
  'network partition': { ...labChange, lab: 'optional' },
  'network delay': { ...labChange, lab: 'optional' },
  'network heal': { ...labChange, lab: 'optional' },
  // It changes no state or disk, but takes the lock once if it must replace a switch that is too old to capture.
  'network capture': query,

  'fault disk': labChange,
  'fault pause': labChange,
  'fault heal': labChange,

  recover: labChange,
  adopt: { ...labChange, reportedAs: 'recover' },
  status: query,
  // Its records are no part of the state.
  changes: query,
  summary: query,
  overview: query,
  history: query,
  'history show': query,
  'event log': query,
  'node log': query,
  'network log': query,
  'follow network log': query,
  'follow event log': query,
  'follow node log': query,
  groups: query,
  'group members': query,
  'node names': query,
  'manifest path': query,

  'check access': query,
  'find guest': query,
  exec: session,
  'exec nodes': { ...session, runsOn: 'server', reportedAs: 'exec' },
  session,
  cp: session,
  git: session,
  proxy: session,
  console: query,
  port: query,
  forwards: query,
  'open forwards': query,
  'await ports': query,
  tunnel: { ...query, runsOn: 'both' },
  'ssh-config': { ...query, runsOn: 'both' },
  'ssh-config install': { ...clientChange, runsOn: 'both' },
  'ssh-config remove': clientChange,
  'rehearsal marker': query,
  'ssh hosts': query,
  inventory: { ...query, manifest: 'definitions', runsOn: 'both' },
  'ansible hosts': { ...query, lab: 'optional', manifest: 'definitions' },
  'run ansible': { ...session, manifest: 'definitions', reportedAs: 'ansible-playbook' },
  'ansible targets': query,
  'check guests': query,
  'track handlers': { ...query, changes: 'guest', reportedAs: 'ansible-playbook' },
  hosts: { ...query, manifest: 'definitions' },

  doctor: { ...hostQuery, runsOn: 'both' },
  'doctor --boot': hostChange,
  setup: { ...hostChange, manifest: 'definitions' },

  // Commands without an operation of the same name.
  init: { ...clientChange, lab: 'unused' },
  list: { ...hostQuery, runsOn: 'client' },
  attach: { ...clientChange, lab: 'unused' },
  forget: { ...clientChange, lab: 'unused' },
  ssh: session,
  ansible: session,
  'ansible-playbook': session,
  logs: query,
  update: hostChange,
  'network connect': clientChange,
  'network disconnect': { ...clientChange, lab: 'optional' },
  'network install': { ...clientChange, lab: 'optional', manifest: 'definitions' },
  'network uninstall': { ...clientChange, lab: 'optional' },
  'hosts install': { ...clientChange, manifest: 'definitions' },
  'hosts uninstall': { ...clientChange, lab: 'optional' },
  completion: { ...clientQuery, lab: 'unused' },
  explain: clientQuery,
  version: clientQuery,
} as const satisfies Record<string, Traits>;

/** The name of an operation or a CLI command. */
export type CallName = keyof typeof traits;

/** The names that have these traits. */
export type NameWith<Wanted extends Partial<Traits>> = {
  [Name in CallName]: (typeof traits)[Name] extends Wanted ? Name : never;
}[CallName];

export function readsManifest(name: CallName): boolean {
  return traits[name].manifest !== 'none';
}

export function isCallName(text: string): text is CallName {
  return Object.hasOwn(traits, text);
}
