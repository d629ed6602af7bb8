import { readdirSync, renameSync } from 'node:fs';
import { type Socket, createConnection, createServer } from 'node:net';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import type { Lab } from '../open-lab.ts';

/**
 * A fault for one QMP command. `refuse` and `hold` keep it from reaching QEMU. After QEMU executes it, `drop` closes
 * the connection and `hold_answer` withholds the response.
 */
export type MonitorFault = 'refuse' | 'hold' | 'drop' | 'hold_answer';

/** A proxy for the QMP monitor of a lab's only VM. */
export interface MonitorProxy {
  /** Applies the faults in order to the next commands with this name. Null entries and later commands pass through. */
  readonly plan: (command: string, troubles: readonly (MonitorFault | null)[]) => void;
  /** The number of those commands that QEMU has executed since the faults were set. */
  readonly carriedOut: () => number;
  /** Whether a command or response has been withheld since then. */
  readonly isHolding: () => boolean;
  /** Restores the monitor socket. Call this before QEMU exits, because the next QEMU uses the same path. */
  readonly close: () => Promise<void>;
}

interface Plan {
  readonly command: string;
  readonly troubles: (MonitorFault | null)[];
  carriedOut: number;
  holding: boolean;
}

interface Message {
  readonly id?: string;
  readonly execute?: string;
  readonly return?: unknown;
}

/** Renames the monitor socket and listens at its original path. */
export async function openMonitorProxy(lab: Lab): Promise<MonitorProxy> {
  const name = readdirSync(lab.folder, { recursive: true, encoding: 'utf8' }).find((each) => each.endsWith('.qmp'));
  const path = join(lab.folder, name ?? 'no monitor');
  const real = `${path}.real`;
  renameSync(path, real);
  let plan: Plan = { command: '', troubles: [], carriedOut: 0, holding: false };
  const server = createServer((client) => {
    relay(client, createConnection(real), plan);
  });
  await new Promise<void>((listening) => server.listen(path, listening));
  return {
    plan: (command, troubles) => {
      plan = { command, troubles: [...troubles], carriedOut: 0, holding: false };
    },
    carriedOut: () => plan.carriedOut,
    isHolding: () => plan.holding,
    close: async () => {
      await new Promise((closed) => server.close(closed));
      renameSync(real, path);
    },
  };
}

function relay(client: Socket, qemu: Socket, plan: Plan): void {
  const hangUp = (): void => {
    client.destroy();
    qemu.destroy();
  };
  for (const socket of [client, qemu]) socket.on('error', hangUp).on('close', hangUp);
  // readline emits the errors of its input again.
  const linesOf = (input: Socket) => createInterface({ input }).on('error', hangUp);
  /** The commands that QEMU has not answered yet, by their ids. */
  const pending = new Map<string, MonitorFault | null>();
  linesOf(client).on('line', (line) => {
    const { id = '', execute } = JSON.parse(line) as Message;
    const isMeant = execute === plan.command;
    const trouble = isMeant ? (plan.troubles.shift() ?? null) : null;
    if (trouble === 'hold') plan.holding = true;
    else if (trouble === 'refuse') client.write(refusal(id));
    else qemu.write(`${line}\n`);
    if (isMeant && trouble !== 'hold' && trouble !== 'refuse') pending.set(id, trouble);
  });
  linesOf(qemu).on('line', (line) => {
    const { id = '', return: done } = JSON.parse(line) as Message;
    const trouble = pending.get(id);
    if (trouble !== undefined && done !== undefined) plan.carriedOut += 1;
    pending.delete(id);
    if (trouble === 'hold_answer') plan.holding = true;
    else if (trouble === 'drop') hangUp();
    else client.write(`${line}\r\n`);
  });
}

function refusal(id: string): string {
  return `${JSON.stringify({ id, error: { class: 'GenericError', desc: 'not this one' } })}\r\n`;
}
