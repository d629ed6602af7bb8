// On macOS, a multiplexed ssh fails with "Message too long" if its request ends just below the 8 KiB socket buffer.
import assert from 'node:assert/strict';
import { sshArgv } from '../../src/core/guest/ssh.ts';

export const internalCommandLimit = 7_900;

/** The model guest calls this, so every test of the engine also checks the commands that it sends. */
export function assertShortCommand(command: readonly string[]): void {
  const connection = { uuid: 'uuid', user: 'dba', port: 1 };
  const session = { command, isInternal: true, terminal: false, connectTimeoutSeconds: 1 };
  const text = sshArgv(connection, { loginKey: 'key', knownHosts: 'hosts' }, session).at(-1);
  const bytes = Buffer.byteLength(text);
  assert.ok(bytes < internalCommandLimit, `an internal command has ${bytes} bytes: ${text.slice(0, 200)}`);
}
