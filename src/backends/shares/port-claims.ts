// The host ports that belong to a lab, also while its nodes are stopped. `vm_auto_ports` takes none that another node has.
import { mkdir, readdir, realpath, rm, rmdir } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { ok, type Result } from '../../core/errors/result.ts';
import { labDirectories } from '../../core/state/paths.ts';
import { writeFileAtomic } from '../../host/files/atomic-write.ts';
import type { LabClaims, LabLocations } from '../../ports/shares.ts';
import { readCacheFile } from '../qemu/files.ts';

/** The lock owner writes the file for `vm_ports`. Each watcher writes that of its node. */
const declaredName = 'declared.claims';
const extension = '.claims';

export type Claim = readonly [guestPort: number, hostPort: number];

export function nodeClaimsFile(home: string, node: string): string {
  return join(home, labDirectories.hostPorts, `node-${node}${extension}`);
}

/** A file that cannot be read claims nothing. */
export async function readClaims(file: string): Promise<readonly Claim[]> {
  return (await readCacheFile(file, (value) => (Array.isArray(value) ? value.filter(isClaim) : null))) ?? [];
}

function isClaim(value: unknown): value is Claim {
  const isPort = (port: unknown): boolean => Number.isInteger(port) && Number(port) > 0 && Number(port) < 65_536;
  return Array.isArray(value) && value.length === 2 && value.every(isPort);
}

/** Never creates the lab directory, which a purge may have deleted. */
export async function writeClaims(file: string, claims: readonly Claim[]): Promise<Result<void>> {
  await mkdir(dirname(file), { mode: 0o700 }).catch(() => undefined);
  return writeFileAtomic(file, JSON.stringify(claims), { existing: 'replace' });
}

/** The host ports of all other nodes, in this lab and in the labs at these locations. */
export async function readOtherClaims(ownFile: string, labs: LabLocations): Promise<ReadonlySet<number>> {
  const homes = [labs.defaultHome, ...(await Promise.all(labs.parents.map(listPaths))).flat()];
  const resolve = (directory: string): Promise<string> => realpath(directory).catch(() => directory);
  const own = await resolve(dirname(ownFile));
  const others = await Promise.all(homes.map((home) => resolve(join(home, labDirectories.hostPorts))));
  const ports = new Set<number>();
  for (const directory of new Set([own, ...others])) {
    for (const file of await listPaths(directory)) {
      if (!file.endsWith(extension) || file === join(own, basename(ownFile))) continue;
      for (const [, hostPort] of await readClaims(file)) ports.add(hostPort);
    }
  }
  return ports;
}

/** The contract is documented in ports/shares.ts. */
export async function updateLabClaims({ home, declared, nodes }: LabClaims): Promise<Result<void>> {
  const directory = join(home, labDirectories.hostPorts);
  const declaredFile = join(directory, declaredName);
  const claims = declared.map(({ guestPort, hostPort }): Claim => [guestPort, hostPort]);
  const kept = [...nodes.map((node) => nodeClaimsFile(home, node)), ...(claims.length > 0 ? [declaredFile] : [])];
  const unused = (await listPaths(directory)).filter((file) => file.endsWith(extension) && !kept.includes(file));
  // A file that stays only keeps other labs away from its ports.
  await Promise.allSettled(unused.map((file) => rm(file)));
  if (unused.length > 0 && kept.length === 0) await rmdir(directory).catch(() => undefined);
  const isCurrent = claims.length === 0 || JSON.stringify(await readClaims(declaredFile)) === JSON.stringify(claims);
  return isCurrent ? ok(undefined) : writeClaims(declaredFile, claims);
}

async function listPaths(directory: string): Promise<readonly string[]> {
  return (await readdir(directory).catch(() => [])).map((name) => join(directory, name));
}
