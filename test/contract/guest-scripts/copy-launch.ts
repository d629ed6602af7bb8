import { guestScripts } from '../../../src/core/guest/scripts.ts';
import { copyCommand, copyScript } from '../../../src/core/provision/copy-command.ts';
import { readScripts } from './guest-root.ts';

/** The launch text of a `copy` step, with the shipped script and the shell on PATH. */
export function copyLaunch(copy, payloadBytes = 0): string {
  return copyCommand(readScripts(...guestScripts[copyScript(copy)]), copy, 'id', payloadBytes).replace(
    'exec /bin/sh ',
    'exec sh ',
  );
}
