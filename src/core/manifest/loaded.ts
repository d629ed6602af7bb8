// A manifest after its files have been read.
import type { PlanSource } from '../plan/model.ts';
import type { InventorySource } from '../provision/model.ts';
import type { GroupMembers } from '../state/groups.ts';
import type { ResolvedLab } from './model.ts';

export interface ManifestLocation {
  /** A path, `-` for stdin, or null to search the working directory. */
  readonly file: string | null;
  /** Null if the working directory has been deleted. */
  readonly cwd: string | null;
}

/** The values of `-f` and `--image` that give the lab's last manifest again. */
export interface ManifestOptions {
  /** Null if the default search finds it. */
  readonly file: string | null;
  readonly image?: string;
}

export interface LoadedManifest {
  readonly desired: ResolvedLab;
  readonly source: PlanSource;
  readonly groups: GroupMembers;
  readonly inventory: InventorySource;
  /** Bytes of the user-data files, by their SHA-256. */
  readonly userData: ReadonlyMap<string, Uint8Array>;
}
