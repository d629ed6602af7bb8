// The operations and limits that differ between operating systems.
import type { Processes } from '../../ports/host.ts';

export interface SystemAdapter {
  /** The longest path of a Unix socket in bytes: the size of `sun_path` without its final NUL. */
  readonly socketPathLimit: number;
  /** True if one TCP port can have a listener on the wildcard address and another on a specific address. */
  readonly allowsOverlappingListeners: boolean;
  createProcesses(): Processes;
  /** Free memory plus reclaimable caches. Null if unknown. */
  availableMemoryBytes(): number | null;
  /** A short digest of the CPU's feature flags. Null if unknown. */
  cpuFeatureDigest(): string | null;
  /** False if the kernel denies ping sockets to this user. */
  canPing(): boolean;
  /** Whether a real path is on a drive of Windows, as WSL mounts it. */
  isOnWindowsDrive(path: string): boolean;
  /** False if this process has a terminal, and another job is in its foreground. */
  isInForeground(): boolean;
  /** The undecoded, NUL-terminated arguments of this process. Empty if unknown. */
  rawCommandLine(): Buffer;
}
