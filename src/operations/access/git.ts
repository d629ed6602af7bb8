// Connects the host's Git to a private checkout. Git checks what it receives, as from any other remote.
import { posix } from 'node:path';
import { renameTags } from '../../core/checkouts/advertisement.ts';
import { type Result, usageError } from '../../core/errors/result.ts';
import { compactScript } from '../../core/guest/scripts.ts';
import { storedPath, storeScript } from '../../core/guest/stored-file.ts';
import type { OperationContext } from '../../lab/context.ts';
import type { GuestOutput } from '../../ports/guest.ts';
import type { GitRequest } from '../git-url.ts';
import { withGuest } from './sessions.ts';

/** Serves this process's stdin, passes the answers to `onCapture`, and returns the exit status of the guest's Git. */
export function serveGit({ node, path, service }: GitRequest, context: OperationContext): Promise<Result<number>> {
  return withGuest({ node, command: 'git' }, context, async ({ guest, events }, target) => {
    const { checkout } = target;
    if (checkout === undefined)
      return usageError(
        `node ${target.name} has no private checkout. Name a node that has one, as in paddock::NODE.LAB`,
      );
    const repository = posix.resolve(checkout, path);
    const session = {
      isInternal: true,
      signal: context.signal,
      onOutput({ text }: GuestOutput) {
        // After the host's Git has failed and ended, this complaint would appear in the next command's output.
        const lines = text.split('\n').filter((line) => line !== '' && !line.endsWith('hung up unexpectedly'));
        for (const line of lines) events.emit({ kind: 'note', text: line });
        return Promise.resolve();
      },
    } as const;
    const hideTags = service === 'receive-pack' ? null : renameTags();
    const serve = (command: readonly string[]): Promise<Result<number>> =>
      guest.capture(target, {
        ...session,
        command,
        async onBytes(bytes) {
          await context.onCapture?.(hideTags?.(bytes) ?? bytes);
        },
      });
    if (service !== 'work')
      return serve([
        'sh',
        '-c',
        compactScript(await guest.readScript('checkout-serve')),
        'paddock',
        service,
        repository,
      ]);
    // This script is too long for a command line, and Git needs the input.
    const stdin = Buffer.from(compactScript(await guest.readScript('checkout-serve-work')));
    const file = storedPath(target.user, 'serve-work');
    const command = ['sh', '-c', storeScript(compactScript(await guest.readScript('store-file')), file, stdin.length)];
    const stored = await guest.capture(target, { ...session, command, stdin, onBytes: () => Promise.resolve() });
    return stored.ok && stored.value === 0 ? serve(['sh', file, repository]) : stored;
  });
}
