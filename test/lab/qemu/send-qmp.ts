import { createConnection, type Socket } from 'node:net';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import type { Lab } from '../open-lab.ts';

/** Sends QMP commands in order to the lab's only VM, and returns their results. Throws if one fails. */
export async function sendQmp(lab: Lab, commands: readonly object[]): Promise<unknown[]> {
  const socket = readdirSync(lab.folder, { recursive: true, encoding: 'utf8' }).find((name) => name.endsWith('.qmp'));
  const connection = createConnection(join(lab.folder, socket ?? 'no monitor'));
  try {
    return (await converse(connection, [{ execute: 'qmp_capabilities' }, ...commands])).slice(1);
  } finally {
    connection.destroy();
  }
}

/** Waits for the response to each command, skipping the greeting and events. */
async function converse(connection: Socket, commands: readonly object[]): Promise<unknown[]> {
  const results: unknown[] = [];
  const next = (): void => {
    connection.write(`${JSON.stringify(commands[results.length])}\n`);
  };
  for await (const line of createInterface({ input: connection })) {
    const said = JSON.parse(line) as { readonly QMP?: unknown; readonly return?: unknown; readonly error?: unknown };
    if (said.error !== undefined)
      throw new Error(`${JSON.stringify(commands[results.length])}: ${JSON.stringify(said.error)}`);
    if (said.return !== undefined) results.push(said.return);
    if (results.length === commands.length) return results;
    if (said.return !== undefined || said.QMP !== undefined) next();
  }
  throw new Error('the monitor hung up');
}
