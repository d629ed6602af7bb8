import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { Readable } from 'node:stream';
import { loadManifest } from '../../../../src/lab/manifest.ts';
import { createManifestFiles } from '../../../../src/host/project/manifest-files.ts';
import { temporaryDirectory } from '../../../fakes/temporary-directory.ts';
import { messages } from '../../../unit/core/manifest/resolve-text.ts';

/** A temporary directory with these files, removed after the test. */
export function directoryWith(files: Record<string, string>) {
  const directory = temporaryDirectory('paddock-inventory-');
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
