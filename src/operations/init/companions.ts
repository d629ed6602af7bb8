// Writes the files that a new manifest needs beside it, and reports what happened to each.
import { join } from 'node:path';
import { ok, type Result } from '../../core/errors/result.ts';
import { hasText } from '../../lab/convert.ts';
import type { NewFiles } from '../../ports/host.ts';
import type { NewManifest } from './new-manifest.ts';

export interface Companion {
  /** Absolute. */
  readonly file: string;
  /** `kept`: something else has that name. */
  readonly action: 'written' | 'unchanged' | 'kept';
}

/** Never replaces a file. */
export async function writeCompanions(
  files: NewFiles,
  directory: string,
  { companions = [] }: NewManifest<unknown>,
): Promise<Result<readonly Companion[]>> {
  const results: Companion[] = [];
  for (const { name, text } of companions) {
    const file = join(directory, name);
    const created = await files.create(file, text);
    if (created.ok) results.push({ file, action: 'written' });
    else if (created.failures[0]?.reason !== 'manifest_exists') return created;
    else results.push({ file, action: hasText(file, text) ? 'unchanged' : 'kept' });
  }
  return ok(results);
}
