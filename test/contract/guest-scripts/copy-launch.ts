import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { guestScripts } from '../../../src/core/guest/scripts.ts';
import { copyCommand, copyScript } from '../../../src/core/provision/copy-command.ts';
import { shippedScripts } from './script-fixture.ts';

/** The launch text of a `copy` step, with the shipped script and the shell on PATH. */
export function copyLaunch(copy, payloadBytes = 0): string {
  const parts = guestScripts[copyScript(copy)].map((name) => readFileSync(join(shippedScripts, `${name}.sh`), 'utf8'));
  return copyCommand(parts.join(''), copy, 'id', payloadBytes).replace('exec /bin/sh ', 'exec sh ');
}
