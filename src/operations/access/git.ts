// Connects the host's Git to a private checkout. Git checks what it receives, as from any other remote.
import { posix } from 'node:path';
import type { OperationContext } from '../../api/context.ts';
import { ok, type Result, usageError } from '../../core/errors/result.ts';
import { compactScript } from '../../core/guest/scripts.ts';
import { withGuest } from './sessions.ts';

interface GitRequest {
  /** Null selects the control node. */
  readonly node: string | null;
  /** A repository in the guest. A relative path starts at the node's first checkout. */
  readonly path: string;
  /** `work` is `upload-pack` with the stashes and the uncommitted changes. */
  readonly service: 'upload-pack' | 'receive-pack' | 'work';
}

/** Serves this process's stdin, passes the answers to `onCapture`, and returns the exit status of the guest's Git. */
export function serveGit({ node, path, service }: GitRequest, context: OperationContext): Promise<Result<number>> {
  return withGuest({ node, command: 'git' }, context, async ({ guest, events }, target) => {
    const { checkout } = target;
    if (checkout === undefined)
      return usageError(
        `node ${target.name} has no private checkout. Name a node that has one, as in paddock::NODE.LAB`,
      );
    const script = compactScript(await guest.readScript(service === 'work' ? 'checkout-serve-work' : 'checkout-serve'));
    const status = await guest.capture(target, {
      command: ['sh', '-c', script, 'paddock', service, posix.resolve(checkout, path)],
      isInternal: true,
      signal: context.signal,
      async onBytes(bytes) {
        await context.onCapture?.(bytes);
      },
      onOutput({ text }) {
        // After the host's Git has failed and ended, this complaint would appear in the next command's output.
        const lines = text.split('\n').filter((line) => line !== '' && !line.endsWith('hung up unexpectedly'));
        for (const line of lines) events.emit({ kind: 'note', text: line });
        return Promise.resolve();
      },
    });
    return status.ok ? ok(status.value) : status;
  });
}
