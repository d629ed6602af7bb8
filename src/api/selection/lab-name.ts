// Derives the name of a new lab from its project directory.
import { createHash } from 'node:crypto';
import { basename } from 'node:path';
import type { RegisteredLab } from '../../ports/labs.ts';

export function unusedLabName(directory: string, labs: readonly Pick<RegisteredLab, 'name'>[]): string {
  const words = basename(directory)
    .toLowerCase()
    .slice(0, 32)
    .match(/[a-z0-9]+/gu);
  const stem = words?.join('-') ?? 'lab';
  const taken = new Set(labs.map(({ name }) => name));
  let name = stem;
  for (let number = 2; taken.has(name); number += 1) name = `${stem}-${number}`;
  return name;
}

/** Differs for directories of the same name, so that jobs that start at the same time cannot choose the same lab. */
export function uniqueLabName(directory: string, identity: string | null, labs: readonly RegisteredLab[]): string {
  const digest = createHash('sha256')
    .update(`${directory} ${identity ?? ''}`)
    .digest('hex');
  return unusedLabName(`${unusedLabName(directory, []).slice(0, 23)}-${digest.slice(0, 8)}`, labs);
}
