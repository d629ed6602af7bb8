// The input of copy-unpack.sh: a header, and a tar archive that has every entry but the directories in a stage.
import { remoteCommand } from './ssh.ts';

/** Paths are `.` or start with `./`. */
export interface StagedDirectories {
  readonly stage: string;
  readonly directories: readonly string[];
  /** The directories that have a stage. */
  readonly parents: readonly string[];
}

/** The name of the temporary directories of one copy. */
export function stageName(uuid: string): string {
  return `.paddock-${uuid.slice(-12)}`;
}

/** Ends with one line break. `byteLength` measures text in the encoding that the caller sends. */
export function stagedHeader(
  { stage, directories, parents }: StagedDirectories,
  byteLength: (text: string) => number,
): string {
  const list = (paths: readonly string[]): string => `"${remoteCommand(paths).replaceAll(/["$\\`]/gu, '\\$&')}"`;
  const text = `DIRECTORIES=${list(directories)} PARENTS=${list(parents)}\n`;
  return `${stage} ${byteLength(text)}\n${text}`;
}
