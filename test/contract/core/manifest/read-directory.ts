import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { Readable } from 'node:stream';
import { onTestFinished } from 'vitest';
import { loadManifest } from '../../../../src/api/manifest.ts';
import { createManifestFiles } from '../../../../src/host/files/inputs.ts';
import { messages } from '../../../unit/core/manifest/resolve-text.ts';

/** A temporary directory with these files, removed after the test. */
export function directoryWith(files: Record<string, string>) {
  const directory = mkdtempSync(join(tmpdir(), 'paddock-inventory-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(directory, name)), { recursive: true });
    writeFileSync(join(directory, name), text);
  }
  return directory;
}

export function readDirectory(cwd: string, options = {}) {
  return loadManifest({ manifests: createManifestFiles(Readable.from([])) }, { file: null, ...options, cwd });
}

export async function deploymentIn(cwd: string, options = {}) {
  const result = await readDirectory(cwd, options);
  if (!result.ok) throw new Error(messages(result.failures).join('\n'));
  return result.value.desired;
}
