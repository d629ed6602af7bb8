// Writes the files that a new manifest needs beside it, and reports what happened to each.
import { basename, join } from 'node:path';
import { ok, type Result } from '../core/errors/result.ts';
import { hasText } from '../lab/convert.ts';
import type { Invocation } from './command.ts';
import type { NewManifest } from './init-settings.ts';

export interface Companion {
  /** Absolute. */
  readonly file: string;
  /** `kept`: something else has that name. */
  readonly action: 'written' | 'unchanged' | 'kept';
}

/** Never replaces a file. */
export async function writeCompanions(
  files: ReturnType<Invocation['newFiles']>,
  directory: string,
  { companions = [] }: NewManifest,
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

export function describeCompanions(companions: readonly Companion[]): Record<'lines' | 'warnings', readonly string[]> {
  const [lines, warnings]: [string[], string[]] = [[], []];
  for (const { file, action } of companions) {
    if (action === 'written') lines.push(`wrote ${basename(file)} beside the manifest`);
    if (action === 'kept')
      warnings.push(
        `kept the existing ${file}, which differs from Paddock's version. The manifest's steps use it. To get Paddock's version, move the file and the new manifest away, and repeat init`,
      );
  }
  return { lines, warnings };
}
