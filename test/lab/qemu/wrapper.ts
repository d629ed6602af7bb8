import { chmodSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { findTool } from '../../../src/backends/qemu/host/capabilities.ts';
import type { Lab } from '../open-lab.ts';

export interface QemuWrapper {
  /** The directory of the wrapper and its files. */
  readonly bin: string;
  /** A PATH with the wrapper first. */
  readonly path: string;
}

/** Installs a QEMU wrapper script, generated from the real QEMU's path and the wrapper's directory. */
export function installQemuWrapper(
  lab: Lab,
  name: string,
  scriptFor: (at: { readonly real: string; readonly bin: string }) => string,
  emulator: 'qemu-system-x86_64' | 'qemu-system-aarch64' = 'qemu-system-x86_64',
): QemuWrapper {
  const searchPath = process.env['PATH'] ?? '';
  const real = findTool(emulator, { searchPath, platform: 'linux', arch: 'amd64' });
  if (!real.ok) throw new Error('there is no QEMU');
  const bin = join(lab.folder, name);
  mkdirSync(bin);
  const script = join(bin, emulator);
  writeFileSync(script, scriptFor({ real: real.value, bin }));
  chmodSync(script, 0o755);
  return { bin, path: `${bin}:${searchPath}` };
}
