// The result of `paddock changes`.
import * as z from 'zod';
import type { Infer } from '../base/schema.ts';

/** In the order of the report. */
export const sections = ['packages', 'services', 'ports', 'accounts', 'mounts', 'kernel', 'firewall', 'files'] as const;

export type Section = (typeof sections)[number];

const section = z.enum(sections);

const changeSchema = z.strictObject({
  section,
  kind: z.enum(['added', 'removed', 'modified', 'failed']),
  name: z.string().describe('A directory ends with a slash'),
  details: z.array(z.string()).describe('For people. The wording may change'),
  folded: z.int().exactOptional().describe('The number of changes for which this entry stands'),
  noise: z.literal(true).exactOptional().describe('Only with --all'),
  patch: z.string().exactOptional().describe('Only with --patch: the hunks of a unified diff'),
});

export const unreadSchema = z.strictObject({
  section,
  problem: z.string(),
  unsupported: z.boolean().describe('True if the guest lacks the software, such as systemd'),
});

const recordSchema = z.strictObject({ name: z.string(), savedAt: z.string().describe('UTC') });

const nodeSchema = z.strictObject({
  name: z.string(),
  status: z.enum(['changed', 'unchanged', 'unknown']).describe('unknown: a section or a record is missing'),
  since: recordSchema.nullable().describe('Null if the record lacks the node'),
  event: z.enum(['rebooted', 'recreated', 'absent']).nullable().describe('absent: only the earlier side has the node'),
  changes: z.array(changeSchema),
  failedUnits: z.array(z.strictObject({ unit: z.string(), state: z.enum(['failed', 'restarting']) })),
  unread: z.array(unreadSchema),
  unreadMounts: z.array(z.string()).describe('Shares, and other file systems that are not on a disk'),
  hidden: z.int().describe('The number of changes that are noise or match --ignore'),
});

export const changesReportSchema = z.strictObject({
  saved: z.strictObject({ name: z.string(), nodes: z.array(z.string()) }).nullable(),
  until: z.string().nullable().describe('Null for the running guests'),
  nodes: z.array(nodeSchema).describe('Empty if the command only saved a record'),
  unreadDirectories: z.array(z.string()),
});

export type ReportedChange = Infer<typeof changeSchema>;
export type NodeChanges = Infer<typeof nodeSchema>;
export type ChangesReport = Infer<typeof changesReportSchema>;

/** A change before noise is hidden and groups are folded. */
export interface Difference extends Pick<ReportedChange, 'kind' | 'name' | 'details'> {
  /** Another line of the report accounts for it. */
  readonly isImplied?: boolean;
  /** A file has another mode or owner, or is new and setuid or writable for everyone. */
  readonly hasNotablePermissions?: boolean;
  /** A large number of differences in one group becomes one line. */
  readonly group?: string;
  /** Makes a conditional row of the noise table apply. */
  readonly condition?: 'drift' | 'presence' | 'one_shot' | 'ephemeral' | 'activity' | 'recreated' | undefined;
}

/** Yields the name and both values of each entry that differs. */
export function* differingEntries<T>(
  before: ReadonlyMap<string, T>,
  after: ReadonlyMap<string, T>,
): Generator<[string, T | undefined, T | undefined]> {
  for (const [name, value] of after) if (before.get(name) !== value) yield [name, before.get(name), value];
  for (const [name, value] of before) if (!after.has(name)) yield [name, value, undefined];
}

export function kindOf(before: unknown, after: unknown): ReportedChange['kind'] {
  if (before === undefined) return 'added';
  return after === undefined ? 'removed' : 'modified';
}

/** `old → new`, or the only value. */
export function transition(before: string | undefined, after: string | undefined): string {
  return [before, after].flatMap((value) => (value === '' ? "''" : (value ?? []))).join(' → ');
}
