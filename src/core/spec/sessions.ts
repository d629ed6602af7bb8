// The options of a node that affect only the user's own sessions. No spec hash covers them.
import * as z from 'zod';
import { type Infer, text } from '../base/schema.ts';

export type SessionOptions = Infer<typeof sessionOptionsSchema>;
export const sessionOptionsSchema = z.strictObject({
  /** `vm_forward_agent`. */
  forwardAgent: z.literal(true).exactOptional(),
  /** `vm_login_shell`. */
  loginShell: z.literal(true).exactOptional(),
  /** `vm_auto_ports`. */
  autoPorts: z.literal(true).exactOptional(),
  /** The mount points of the shares with `workdir: true`. Never empty. */
  workdirs: z.array(text).exactOptional(),
});

export interface WithSessions {
  /** Absent if every option has its default. */
  readonly sessions?: SessionOptions;
}

/** For spreading into another description of the same node. */
export function sessionsOf(node: WithSessions | undefined): WithSessions {
  return node?.sessions === undefined ? {} : { sessions: node.sessions };
}

export function isWorkdir({ sessions }: WithSessions, mountPoint: string): boolean {
  return sessions?.workdirs?.includes(mountPoint) === true;
}

export function usesLoginShell(node: WithSessions | undefined): boolean {
  return node?.sessions?.loginShell === true;
}

export function hasAutoPorts(node: WithSessions | undefined): boolean {
  return node?.sessions?.autoPorts === true;
}

export function forwardsAgent(node: WithSessions | undefined): boolean {
  return node?.sessions?.forwardAgent === true;
}
