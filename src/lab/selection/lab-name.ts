// Derives the name of a new lab from its project directory.
import { basename } from 'node:path';
import type { RegisteredLab } from '../../ports/labs.ts';
import { transliterate } from '../compose-state.ts';

export async function unusedLabName(directory: string, labs: readonly Pick<RegisteredLab, 'name'>[]): Promise<string> {
  const given = basename(directory);
  // Most names can do without loading the tables.
  const ascii = /^\p{ASCII}*$/u.test(given) ? given : await transliterate(given);
  const words = ascii.toLowerCase().match(/[a-z0-9]+/gu) ?? ['lab'];
  const stem = words.join('-').slice(0, 32).replace(/-$/u, '');
  const taken = new Set(labs.map(({ name }) => name));
  let name = stem;
  for (let number = 2; taken.has(name); number += 1) name = `${stem}-${number}`;
  return name;
}
