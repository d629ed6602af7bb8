// The messages on the control socket of a watcher. A watcher can outlive an upgrade of Paddock. `start` replaces a
// watcher that does not understand its request.
import * as z from 'zod';
import { uuid } from '../../../core/base/schema.ts';
import { upkeepKinds } from '../../../core/shares/upkeep.ts';
import { shareSpecSchema } from '../../../core/spec/spec.ts';

/** The watcher's bundle, which is beside Paddock's own. */
export const watcherScript = 'watcher.cjs';

/** Precedes the control socket on the watcher's command line. The pair identifies the process. */
export const watcherFlag = '--paddock-watcher';

const configSchema = z.object({
  vmPid: z.number(),
  login: z.object({
    uuid,
    user: z.string(),
    port: z.number(),
    inheritedKey: z.string().exactOptional(),
    keysDirectory: z.string(),
  }),
  shares: z.array(
    z.object({ host: z.string(), guest: z.string(), raisesEvents: z.boolean(), skipped: z.array(z.string()) }),
  ),
  nodeShares: z.array(shareSpecSchema),
  keptClock: z.object({ bootId: z.string().nullable() }).optional(),
});

export const requestSchema = z.discriminatedUnion('kind', [
  z.object({ kind: z.literal('start'), config: configSchema }),
  z.object({ kind: z.literal('hold'), pid: z.number() }),
  z.object({ kind: z.literal('flush') }),
  z.object({ kind: z.literal('inspect') }),
  z.object({ kind: z.literal('upkeep'), tasks: z.array(z.templateLiteral([z.enum(upkeepKinds), ':', z.string()])) }),
]);

/** The reply to `upkeep`. */
export const upkeepReplySchema = z.object({ isDone: z.boolean() });

/** The reply to every other request that the watcher accepts. */
export const reportSchema = z.object({
  loginProblem: z.string().nullable(),
  exhaustedLimit: z.enum(['max_user_watches', 'max_user_instances']).nullable(),
  hasOverflowed: z.boolean(),
  refused: z.object({ count: z.number(), path: z.string() }).nullable(),
});
