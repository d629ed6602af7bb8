// The interface to the archive files of labs.
import type { ArchiveDescription } from '../core/archive/description.ts';
import type { FrozenLab } from '../core/copy/model.ts';
import type { Result } from '../core/errors/result.ts';
import type { DownloadProgress } from '../core/image/records.ts';

export interface Archives {
  /**
   * Deletes the partial archives of killed commands in the file's directory. Fails with `export_exists` if the path
   * exists, and with `file_error` if the user cannot create it.
   */
  prepareDestination(file: string): Promise<Result<void>>;
  /**
   * Writes the files of the lab from `directory` to a new private archive, which gets its name only when it is complete.
   * Returns the size of the archive.
   */
  write(description: Omit<ArchiveDescription, 'files'>, transfer: ArchiveTransfer): Promise<Result<number>>;
  /**
   * Extracts an untrusted archive into `directory`, which it creates, and verifies its description, checksums and files. `accept`
   * can refuse a valid description before any file is written. The caller cleans the directory up.
   */
  read(
    transfer: ArchiveTransfer,
    accept: (description: ArchiveDescription) => Promise<Result<unknown>>,
  ): Promise<Result<ArchiveDescription>>;
  /** Gives the frozen files unique names, because equal names promise equal contents and an archive can claim any name. */
  renameFiles(lab: FrozenLab, directory: string): Promise<Result<FrozenLab>>;
  /** Replaces an extracted file with a copy of `source`. */
  replaceFile(file: string, source: string): Promise<Result<void>>;
}

export interface ArchiveTransfer {
  /** The absolute path of the archive. */
  readonly file: string;
  /** The directory of the frozen lab. */
  readonly directory: string;
  readonly signal: AbortSignal;
  readonly onProgress: (progress: DownloadProgress) => void;
}
