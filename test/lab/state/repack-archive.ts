import { execFileSync } from 'node:child_process';
import { existsSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryDirectory } from '../../fakes/temporary-directory.ts';

export interface Repacking {
  /** Changes the extracted files or the parsed description. */
  readonly edit?: (archive: { directory: string; description: unknown }) => void;
  /** Leaves the sizes and checksums as they were exported. */
  readonly keepsChecksums?: boolean;
  /** Replaces the arguments that name the entries. */
  readonly entries?: (names: string[]) => string[];
}

/** Returns a changed copy of an archive, made with the host's tar and sha256sum. */
export function repackArchive(file: string, { edit, keepsChecksums = false, entries }: Repacking = {}): string {
  const directory = temporaryDirectory('paddock-repack-');
  const run = (program: string, args: string[]) => execFileSync(program, args, { cwd: directory });
  run('tar', ['-xf', file]);
  const descriptionFile = join(directory, 'paddock-lab.json');
  const description = JSON.parse(readFileSync(descriptionFile, 'utf8'));
  edit?.({ directory, description });
  const files = readdirSync(directory).filter((name) => name !== 'paddock-lab.json' && name !== 'SHA256SUMS');
  for (const listed of keepsChecksums ? [] : description.files) {
    if (files.includes(listed.name)) listed.sizeBytes = statSync(join(directory, listed.name)).size;
  }
  writeFileSync(descriptionFile, `${JSON.stringify(description, null, 2)}\n`);
  if (!keepsChecksums) writeFileSync(join(directory, 'SHA256SUMS'), run('sha256sum', ['paddock-lab.json', ...files]));
  const names = ['paddock-lab.json', ...files, 'SHA256SUMS'].filter((name) => existsSync(join(directory, name)));
  const repacked = join(temporaryDirectory('paddock-repack-'), 'lab.tar.gz');
  run('tar', ['--format=pax', '-czPf', repacked, ...(entries?.(names) ?? names)]);
  return repacked;
}
