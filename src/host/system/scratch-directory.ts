// Temporary directories that survive neither their command nor, after a kill, the next command.
import { randomBytes } from 'node:crypto';
import { readdirSync } from 'node:fs';
import { mkdir, readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { fail, type Result } from '../../core/errors/result.ts';
import type { Processes } from '../../ports/host.ts';
import { fileFailure } from '../files/fs.ts';
import { decodeProcessIdentity, encodeProcessIdentity, processIdentityPattern } from './process-identity.ts';

const ownerPattern = new RegExp(`^${processIdentityPattern}-[0-9a-f]+$`, 'u');

export interface ScratchLocation {
  /** An existing directory. */
  readonly parent: string;
  /** The start of the name. */
  readonly prefix: string;
  readonly processes: Pick<Processes, 'self' | 'checkLiveness'>;
}

/**
 * Runs `work` in a new private directory. Its name identifies its process, so leftovers are deleted when their process is
 * known to have exited, never by age.
 */
export async function withScratchDirectory<T>(
  location: ScratchLocation,
  work: (directory: string) => Promise<Result<T>>,
): Promise<Result<T>> {
  const directory = newScratchPath(location);
  try {
    await removeLeftovers(location);
    await mkdir(directory, { mode: 0o700 });
  } catch (error) {
    return fail(fileFailure(error, { path: directory, doing: 'create the directory' }));
  }
  try {
    return await work(directory);
  } finally {
    await rm(directory, { recursive: true, force: true });
  }
}

/** Throws system errors. */
export async function removeLeftovers(location: ScratchLocation): Promise<void> {
  const { parent } = location;
  for (const name of (await readdir(parent)).filter((each) => isLeftover(location, each))) {
    // A child of the exited process may still be writing here. If deletion fails, a later call retries.
    await rm(join(parent, name), { recursive: true, force: true }).catch(() => undefined);
  }
}

/** Where the copy of a private checkout is built. */
export function checkoutScratch(cache: string, processes: ScratchLocation['processes']): ScratchLocation {
  return { parent: join(cache, 'checkouts'), prefix: '', processes };
}

/** An unused path whose name identifies this process. */
export function newScratchPath({ parent, prefix, processes }: ScratchLocation): string {
  return join(parent, `${prefix}${encodeProcessIdentity(processes.self())}-${randomBytes(4).toString('hex')}`);
}

/** True for the name of a scratch directory whose process is known to have exited. */
export function isLeftover({ prefix, processes }: ScratchLocation, name: string): boolean {
  if (!name.startsWith(prefix)) return false;
  const [, ...owner] = ownerPattern.exec(name.slice(prefix.length)) ?? [];
  return owner.length > 0 && processes.checkLiveness(decodeProcessIdentity(owner)) === 'gone';
}

/** The paths of everything below a directory. Unlike a recursive `readdir`, it follows no link. */
export function listTree(directory: string): string[] {
  return readdirSync(directory, { withFileTypes: true }).flatMap((entry) => {
    const path = join(directory, entry.name);
    return entry.isDirectory() ? [path, ...listTree(path)] : [path];
  });
}
