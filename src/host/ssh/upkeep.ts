// Does the upkeep of a node's shares before a user's command.
import { upkeepCommand } from '../../core/shares/upkeep.ts';
import { remoteCommand } from '../../core/guest/ssh.ts';
import type { CaptureRequest, GuestTarget } from '../../ports/guest.ts';
import type { ConnectionDependencies } from './connections.ts';
import { assembleScript, captureInGuest } from './exec.ts';

/** For the upkeep, the work directory and the user's command. The text of a job takes the rest of a safe command. */
const maxInlineBytes = 4600;

type Command = Pick<CaptureRequest, 'command' | 'signal'> & Partial<Pick<CaptureRequest, 'onOutput'>>;

/** Puts the upkeep before the command, which saves a session. If the two are too long for that, runs the upkeep now. */
export async function withUpkeep(
  deps: ConnectionDependencies,
  target: GuestTarget,
  request: Command,
): Promise<GuestTarget> {
  if (target.upkeep === undefined) return target;
  const enterDirectory = `${await upkeepText(deps, target)}; ${target.enterDirectory ?? ''}`;
  if (Buffer.byteLength(enterDirectory + remoteCommand(request.command)) <= maxInlineBytes)
    return { ...target, enterDirectory };
  await runUpkeep(deps, target, request);
  return target;
}

/** A failed login is left to the command, which reports it. */
export async function runUpkeep(
  deps: ConnectionDependencies,
  target: GuestTarget,
  { signal, onOutput }: Omit<Command, 'command'>,
): Promise<void> {
  if (target.upkeep === undefined) return;
  await captureInGuest(deps, target, {
    command: ['sh'],
    isInternal: true,
    stdin: Buffer.from(await upkeepText(deps, target)),
    signal,
    async onOutput(output) {
      if (!output.text.startsWith('paddock: ')) return;
      if (onOutput === undefined) process.stderr.write(output.text);
      else await onOutput(output);
    },
  });
}

async function upkeepText(deps: ConnectionDependencies, { upkeep = [] }: GuestTarget): Promise<string> {
  return remoteCommand(upkeepCommand(await assembleScript(deps, 'share-upkeep'), upkeep));
}
