// The messages on the control socket of a relay. A relay can outlive an upgrade of Paddock, so fields may be added but
// not changed.
import * as z from 'zod';
import { portForwardSchema } from '../../core/spec/spec.ts';

/** The relay's bundle, which is beside Paddock's own. */
export const relayScript = 'relay.cjs';

/** Precedes the control socket on the relay's command line. The pair identifies the process. */
export const relayFlag = '--paddock-relay';

/** A request with `forwards` replaces the configuration. Every reply lists the forwards whose ports are open. */
export type RelayMessage = z.infer<typeof messageSchema>;
const messageSchema = z.object({
  forwards: z.array(portForwardSchema).readonly().optional(),
  /** Null if the relay does not serve the SSH port. Absent in the replies of Paddock 0.5 and older, which cannot. */
  ssh: z
    .object({
      hostPort: z.number(),
      guestPorts: z.array(z.number()).readonly(),
      hostKeys: z.array(z.string()).readonly(),
    })
    .nullable()
    .optional(),
});

export function parseRelayMessage(value: unknown): RelayMessage | null {
  return messageSchema.safeParse(value).data ?? null;
}
