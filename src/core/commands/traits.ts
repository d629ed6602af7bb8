// What the layers below the operations need to know about a command.
import type { MutatingCommand } from '../plan/actions.ts';

/** Each operation declares these in its spec. */
export interface Traits {
  /**
   * - `optional` accepts a name that no lab has.
   * - `incidental` also works where nothing selects a lab.
   * - `unused` acts on a machine, whichever lab is selected.
   */
  readonly lab: 'required' | 'optional' | 'incidental' | 'unused';
  /**
   * - `host`: images, packages, the lab registry or the user's configuration.
   * - `guest`: whatever the user does in a session.
   * - `lab`: the lab's state or disks.
   * - `nodes`: like `lab`, and also the set of nodes or their ports, so the SSH configuration is updated afterwards.
   */
  readonly changes: 'nothing' | 'host' | 'guest' | 'lab' | 'nodes';
  /** It can discard disk data. */
  readonly discards?: boolean;
  /** How much it reads of the manifest in `-f`. Only with `files` may a server ask for the files and secrets of its steps. */
  readonly manifest?: 'definitions' | 'files' | undefined;
  /** Where it runs for a remote lab. With `both`, the client has its own part in `remote/operations.ts`. */
  readonly runsOn: 'client' | 'server' | 'both';
  /** The field of the request that names a large file on the client. */
  readonly transfer?: { readonly direction: 'upload' | 'download'; readonly field: string };
  /** The command that errors name, if it is not the operation's own name. */
  readonly reportedAs?: string;
  /** Whether it saves what the selection has found, such as a moved project. By default, every change does. */
  readonly updatesRegistry?: boolean;
  /** It registers the selected lab if that is new. */
  readonly createsLab?: true;
  /** A note names the labs that the user may have meant: those of an earlier directory, or also others if there is no lab. */
  readonly pointsOut?: 'earlier labs' | 'missing lab';
}

interface HistoryTraits {
  /** It stops VMs anyway, so it can take over an interrupted start or stop. */
  readonly stopsVms: boolean;
  /** An argument that the history does not record, and without which the command cannot be repeated. */
  readonly omits: 'disk' | 'other side' | null;
}

const plain = { stopsVms: false, omits: null } as const;
const stopping = { ...plain, stopsVms: true } as const;
const onDisk = { ...plain, omits: 'disk' } as const;
const copying = { ...plain, omits: 'other side' } as const;

/** The commands that the history records, as recovery sees them. */
export const historyTraits: Readonly<Record<MutatingCommand, HistoryTraits>> = {
  up: plain,
  reload: stopping,
  resize: plain,
  recreate: stopping,
  start: plain,
  stop: stopping,
  restart: stopping,
  suspend: plain,
  resume: plain,
  destroy: stopping,
  purge: stopping,
  'disk restore': onDisk,
  'disk import': onDisk,
  'disk delete-snapshot': onDisk,
  'disk delete': onDisk,
  'snapshot save': plain,
  'snapshot restore': stopping,
  'snapshot delete': plain,
  clone: copying,
  export: copying,
  import: copying,
  'image commit': copying,
};
