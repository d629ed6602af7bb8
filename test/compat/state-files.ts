// Turns the state of a lab into a fixture, and a fixture into a lab directory.
import { createHash } from 'node:crypto';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryDirectory } from '../fakes/temporary-directory.ts';
import type { Lab } from '../lab/open-lab.ts';

export const stateFile = (home: string, version: unknown) =>
  join(home, 'state', `${String(version).padStart(10, '0')}.json`);

/** Creates a lab directory that holds only this state file. */
export function homeWithState(text: string): string {
  const home = temporaryDirectory('paddock-compat-');
  mkdirSync(join(home, 'state'), { mode: 0o700 });
  writeFileSync(stateFile(home, JSON.parse(text).version), text, { mode: 0o600 });
  return home;
}

/** The latest state file, with the paths and IDs of the recording host replaced and the checksum updated. */
export function portableState({ home, folder, cache, state: document }: Lab): string {
  const json = readFileSync(stateFile(home, document().version), 'utf8')
    .trimEnd()
    .replace(/^\{"checksum":"\w+",/u, '{')
    .replaceAll(folder, '/project')
    .replaceAll(cache, '/cache')
    .replaceAll(/(?<="executable":")[^"]*\//gu, '/usr/bin/')
    .replaceAll(/(?<="(?:machineId|bootId)":")[^"]+/gu, (id) => id.replaceAll(/\w/gu, '0'));
  return `{"checksum":"${createHash('sha256').update(json).digest('hex')}",${json.slice(1)}\n`;
}
