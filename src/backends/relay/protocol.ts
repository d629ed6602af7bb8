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
const messageSchema = z.object({ forwards: z.array(portForwardSchema).readonly().optional() });

export function parseRelayMessage(value: unknown): RelayMessage | null {
  return messageSchema.safeParse(value).data ?? null;
}
