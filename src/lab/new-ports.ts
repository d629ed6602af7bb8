// Prints the addresses that `vm_auto_ports` opens during a session.
import { setTimeout as sleep } from 'node:timers/promises';
import type { PortForward } from '../core/spec/spec.ts';
import type { GuestAccess } from '../engine/guests/guest-access.ts';
import type { GuestTarget } from '../ports/guest.ts';

/** Outlasts a trivial command, which then asks nothing. On a server, the question would take a process. */
const startDelayMs = 300;
const retryMs = 2_000;

/** `session` calls `follow` for each of its guests. */
export async function withNewPorts<T>(
  access: GuestAccess,
  session: (follow: (guest: GuestTarget) => void) => Promise<T>,
): Promise<T> {
  const end = new AbortController();
  const followed: Promise<void>[] = [];
  try {
    return await session((guest) => followed.push(announce(access, guest, end.signal)));
  } finally {
    end.abort();
    await Promise.all(followed);
  }
}

async function announce(
  access: GuestAccess,
  { name, uuid, sessions }: GuestTarget,
  signal: AbortSignal,
): Promise<void> {
  const sinceMs = sessions?.portsSinceMs;
  if (sinceMs === undefined) return;
  const told = new Set<string>();
  const tell = (text: string): void => {
    if (!told.has(text)) access.events.emit({ kind: 'note', text: `${name}: ${text}`, isDuringSession: true });
    told.add(text);
  };
  const pause = (ms: number): Promise<unknown> => sleep(ms, undefined, { signal }).catch(() => undefined);
  await pause(startDelayMs);
  for (let knownAtMs = -1; !signal.aborted; ) {
    const list = await access.awaitPorts(uuid, { knownAtMs, signal });
    knownAtMs = list?.changedAtMs ?? -1;
    const added = (list?.ports ?? []).filter(({ openedAtMs }) => openedAtMs >= sinceMs);
    for (const port of (await access.mirrorPorts?.(name, added)) ?? added) tell(describe(port, access.layout.name));
    for (const { guestPort, lostHostPort } of added)
      if (lostHostPort !== undefined) tell(`port ${guestPort} has moved, because host port ${lostHostPort} was taken`);
    if (list === null) await pause(retryMs);
    else if (list.problem !== null) tell(list.problem);
  }
  await access.mirrorPorts?.(name, []);
}

/** Browsers keep cookies by name and not by port, so a port that has moved gets the lab's name. */
function describe({ hostAddress, hostPort, guestPort }: PortForward, lab: string | undefined): string {
  const local = hostPort === guestPort || lab === undefined ? 'localhost' : `${lab}.localhost`;
  return `port ${guestPort} is at http://${['127.0.0.1', '0.0.0.0'].includes(hostAddress) ? local : hostAddress}:${hostPort}`;
}
