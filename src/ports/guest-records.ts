// The records that `paddock changes` keeps in the lab directory.
import type { SystemRecord } from '../core/changes/record.ts';
import type { Result } from '../core/errors/result.ts';

/** The part of a record that describes one node. */
export interface StoredRecord {
  readonly name: string;
  readonly node: string;
  readonly savedAt: string;
  readonly bytes: number;
}

export interface GuestRecords {
  /** Newest first. */
  list(): Promise<Result<readonly StoredRecord[]>>;
  read(stored: StoredRecord): Promise<Result<SystemRecord>>;
  /** Starts a record. An existing record of this name stays intact until `publish`. */
  draft(name: string): RecordDraft;
}

export interface RecordDraft {
  add(node: string, record: SystemRecord): Promise<Result<void>>;
  /** Replaces the parts of the added nodes, and deletes `obsolete`. */
  publish(obsolete: readonly StoredRecord[]): Promise<Result<void>>;
  /** Deletes whatever was not published. */
  discard(): Promise<void>;
}
