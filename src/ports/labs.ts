// The registry of the user's labs, and the directory queries that select a lab.
import type { Result } from '../core/errors/result.ts';
import type { RemoteRecord } from '../core/remote/record.ts';
import type { LabState } from '../core/state/model.ts';

type Env = { readonly [name: string]: string | undefined };

export interface RegisteredLab {
  readonly name: string;
  readonly home: string;
  /** The real path of the project directory, or null if none is recorded. */
  readonly project: string | null;
  /** The project directory's `Directories.identity`, which detects a moved project. Null if unknown. */
  readonly identity: string | null;
  /** If several labs have the same project directory, it selects the lab with the highest priority. */
  readonly priority: number;
  /** The project's `Directories.repositoryMarks`, which recognize a new clone. Absent if they were never read. */
  readonly repository?: readonly string[] | undefined;
}

/** Without `identity`, the lab belongs to the directory that is now at `project`. */
export interface LabRecord extends Pick<RegisteredLab, 'name' | 'priority'> {
  readonly project: string;
  readonly identity?: string | null | undefined;
}

export interface LabRegistry {
  readonly read: (env: Env) => Promise<Result<readonly RegisteredLab[]>>;
  readonly write: (env: Env, lab: LabRecord) => Promise<Result<void>>;
  /** Returns false, and writes nothing, if the name already has a record. */
  readonly add: (env: Env, lab: LabRecord) => Promise<Result<boolean>>;
  readonly remove: (env: Env, name: string) => Promise<Result<void>>;
  readonly directoryOf: (env: Env, name: string) => string;
  /** `data`: the directory has nodes or disks, or a server may have them. `state`: it has a state or a server, but no data. */
  readonly contents: (home: string) => Promise<'data' | 'state' | 'nothing'>;
  readonly diskUsageBytes: (home: string) => Promise<number>;
  /** Returns null unless the lab directory belongs to a remote lab. */
  readonly readRemote: (home: string) => Promise<Result<RemoteRecord | null>>;
  readonly writeRemote: (home: string, record: RemoteRecord) => Promise<Result<void>>;
  readonly removeRemote: (home: string) => Promise<Result<void>>;
}

/** Read-only access to labs other than the selected lab. */
export interface OtherLabs {
  /** Returns null if the directory has no state that this user can read. An unregistered lab has no name. */
  readonly read: (home: string) => Promise<{ readonly name: string | null; readonly state: LabState } | null>;
}

export interface Directories {
  readonly realPath: (path: string) => string;
  /** The path and its parents, nearest first. */
  readonly ancestorsOf: (path: string) => readonly string[];
  /** A value that survives a rename, or null if the file system has none. */
  readonly identity: (directory: string) => string | null;
  /** Null if the file system has no creation times. */
  readonly createdAtMs: (directory: string) => number | null;
  /** The new path of the directory. Null unless it is still in the same parent. */
  readonly renamedTo: (oldPath: string, identity: string) => string | null;
  /** The latest time at which the directory can have left `oldPath`. Null unless it is still in the same parent. */
  readonly renamedAtMs: (oldPath: string, identity: string) => number | null;
  /** Values of which two clones of one Git repository share at least one. Empty if Git cannot provide any. */
  readonly repositoryMarks: (directory: string) => Promise<readonly string[]>;
  /** The SHA-256 digest of a manifest file, or null if it is unreadable. */
  readonly manifestDigest: (path: string) => Promise<string | null>;
  /** The file name of the directory's manifest. */
  readonly findManifest: (directory: string) => Promise<string | null>;
}
