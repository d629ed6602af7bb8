// Detects a working directory whose path Node.js has decoded with loss.
import { isUtf8 } from 'node:buffer';
import { existsSync, realpathSync } from 'node:fs';

/** Returns null if the path is intact. */
export function describeUndecodableDirectory(cwd: string | null): string | null {
  if (cwd === null || !cwd.includes('\uFFFD') || (existsSync(cwd) && !isDecodedFromOtherName(cwd))) return null;
  return `the path of the working directory is not valid UTF-8: ${cwd}. Rename the directory, or change to another one`;
}

/** Another directory may really have the replacement character in its name. */
function isDecodedFromOtherName(cwd: string): boolean {
  try {
    const bytes = realpathSync.native('.', 'buffer');
    return !isUtf8(bytes) && bytes.toString() === cwd;
  } catch {
    return false;
  }
}
