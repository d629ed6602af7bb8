// The manifest's own rules find whatever a translation has passed through unchecked.
import { posix } from 'node:path';
import { messageWithoutPosition } from '../core/errors/catalog.ts';
import { type Manifest, parseManifest } from '../core/manifest/inventory.ts';
import { resolveManifest } from '../core/manifest/resolve.ts';
import { type VarsFile, varsOwners, withVarsFiles } from '../core/manifest/vars-files.ts';
import { findVarsFiles, type ProjectFiles } from './files.ts';

/** Returns a message for each error in the text, or in the variable files that will be beside it at `path`. */
export function describeManifestErrors(project: ProjectFiles, path: string, text: string): readonly string[] {
  const parsed = parseManifest(text, 'manifest');
  const merged = parsed.ok
    ? withVarsFiles(parsed.value, [...varsFilesOf(project, posix.dirname(path), parsed.value)])
    : parsed;
  const resolved = merged.ok ? resolveManifest(merged.value) : merged;
  if (resolved.ok) return [];
  // The header will shift the lines of the manifest.
  return resolved.failures.map((error) => `needs an edit: ${messageWithoutPosition(error)}`);
}

function* varsFilesOf(project: ProjectFiles, base: string, manifest: Manifest): Generator<VarsFile> {
  for (const directory of ['group_vars', 'host_vars'] as const)
    for (const owner of varsOwners(manifest)[directory])
      for (const { file, text } of findVarsFiles(project, posix.join(base, directory), owner))
        yield { directory, owner, file: posix.relative(base, file), text };
}
