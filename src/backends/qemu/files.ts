// The QEMU backend's host dependencies and its helpers for caches and image files.
import { accessSync, constants } from 'node:fs';
import { mkdir, readFile, rename, rm, writeFile } from 'node:fs/promises';
import { dirname } from 'node:path';
import { succeeds } from '../../core/base/primitives.ts';
import type { Processes, Programs } from '../../ports/host.ts';

export interface QemuHost {
  readonly programs: Programs;
  readonly processes: Processes;
  /** The directory for cached feature queries and accelerator probes. Created on demand. */
  readonly cache: string;
  /** The directory of Paddock's bundles. */
  readonly bundles: string;
  /** The user's PATH, which is searched first. */
  readonly searchPath: string;
  /** Fallback directories for QEMU programs. Defaults to those in qemu/tool-locations.json. */
  readonly fallbackDirectories?: readonly string[];
  readonly platform: 'linux' | 'darwin';
  readonly arch: 'amd64' | 'arm64';
  /** How long a guest may take to shut itself down; 90 s by default. */
  readonly powerdownTimeoutMs?: number;
  /** The longest interval between presses of the power button; 10 s by default. */
  readonly pressIntervalMs?: number;
  /** How long to wait for a monitor to identify its VM when observing or stopping the VM, or growing a disk. */
  readonly monitorTimeoutMs?: number;
  /** How long a memory resize may make no progress; 20 s by default. */
  readonly memoryStallTimeoutMs?: number;
}

/** Reads a JSON cache file. Null if it is missing, unreadable or rejected by `parse`. */
export async function readCacheFile<T>(path: string, parse: (value: unknown) => T | null): Promise<T | null> {
  try {
    return parse(JSON.parse(await readFile(path, 'utf8')));
  } catch {
    return null;
  }
}

/** Writes a JSON cache file atomically. Errors are ignored, because the value can be computed again. */
export async function writeCacheFile(path: string, value: unknown): Promise<void> {
  const tempFile = `${path}.${process.pid}`;
  try {
    await mkdir(dirname(path), { recursive: true, mode: 0o700 });
    await writeFile(tempFile, JSON.stringify(value), { mode: 0o600 });
    await rename(tempFile, path);
  } catch {
    await rm(tempFile, { force: true }).catch(() => undefined);
  }
}

/**
 * Names an image so that qemu-img takes its lock. By default, qemu-img locks only where it finds open file description
 * locks, which macOS builds may lack.
 */
export function lockedImage(filename: string, { platform }: Pick<QemuHost, 'platform'>): string {
  if (platform === 'linux') return filename;
  return `json:${JSON.stringify({ file: { driver: 'file', filename, locking: 'on' } })}`;
}

/** Names an image so that qemu-img takes its lock, and neither probes its format nor opens its backing file. */
export function withoutBacking(filename: string, driver: 'qcow2' | 'raw'): string {
  const file = { driver: 'file', filename, locking: 'on' };
  return `json:${JSON.stringify({ driver, file, ...(driver === 'qcow2' && { backing: null }) })}`;
}

export function isReadable(path: string): boolean {
  return succeeds(accessSync, path, constants.R_OK);
}
