// Reads the lines in which the plugin in ansible/ reports what Ansible did.
import * as z from 'zod';
import type { HandlerOnHost, HandlerOutcomes } from './lost-handlers.ts';

export const reportPrefix = 'paddock-report: ';
const maxMessageLength = 2000;

const hostSchema = z.object({
  name: z.string(),
  ok: z.int(),
  changed: z.int(),
  failed: z.int(),
  unreachable: z.int(),
  skipped: z.int(),
  rescued: z.int(),
  ignored: z.int(),
  failure: z.object({ task: z.string(), message: z.string() }).exactOptional(),
});

/** An ad hoc task has no file. */
const taskSchema = z.object({ task: z.string(), file: z.string().nullable(), line: z.int().nullable() });

const skippedSchema = taskSchema.extend({
  role: z.string().nullable(),
  reason: z.enum(['local', 'fetch', 'download', 'server', 'no_node', 'skip', 'play']),
  detail: z.string().nullable(),
  /** The entry for `vm_internet` after a download, and otherwise for `local_tasks`. */
  allow: z.string().nullable(),
});

const noResumeReasonSchema = z.enum([
  'handler',
  'rescue',
  'dynamic_include',
  'implicit_task',
  'repeated_name',
  'unprintable_name',
  'changed_inventory',
  'ansible_bug',
  'undefined_after_resume',
]);

const lineSchema = z.discriminatedUnion('kind', [
  z.object({ kind: z.literal('host'), host: hostSchema, address: z.string().nullable() }),
  z.object({
    kind: z.literal('end'),
    reachedNode: z.boolean(),
    matchedNoHost: z.boolean(),
    appliedPlaybook: z.boolean().default(false),
    isWholeRun: z.boolean().default(false),
  }),
  z.object({ kind: z.literal('resume'), task: z.string() }),
  z.object({ kind: z.literal('no_resume'), reason: noResumeReasonSchema }),
  z.object({
    kind: z.literal('handler'),
    host: z.string(),
    address: z.string().nullable(),
    handler: z.string(),
    state: z.enum(['pending', 'ran', 'dropped']),
  }),
  z.object({ kind: z.enum(['warning', 'output']), text: z.string() }),
  skippedSchema.extend({ kind: z.literal('skipped'), host: z.string() }),
  taskSchema.extend({ kind: z.literal('local') }),
  z.object({ kind: z.literal('override'), file: z.string() }),
]);

type Line = z.infer<typeof lineSchema>;
type HandlerLine = Extract<Line, { kind: 'handler' }>;
type Nodes = readonly { readonly name?: string; readonly address: string }[];
export type NoResumeReason = z.infer<typeof noResumeReasonSchema>;
type LocalTask = Readonly<z.infer<typeof taskSchema>>;
export type SkippedTask = Readonly<z.infer<typeof skippedSchema>> & { readonly hosts: readonly string[] };

/** One line of Ansible's recap. `name` is the host's name in the inventory. */
export type HostRecap = Readonly<z.infer<typeof hostSchema>> & { readonly node: string | null };

export interface PlaybookReport {
  readonly hosts: readonly HostRecap[];
  readonly warnings: readonly string[];
  readonly notRehearsed: readonly SkippedTask[];
  /** The distinct tasks that ran unconfined on this computer. */
  readonly localTasks: readonly LocalTask[];
  readonly localTaskCount: number;
  /** The files of the project that were replaced. */
  readonly overrides: readonly string[];
  /** After a failure: the value of `--start-at-task` that resumes the run. Absent if Ansible cannot start there. */
  readonly resumeAt?: string | undefined;
  /** Why a failed run has no `resumeAt`. */
  readonly noResumeReason?: NoResumeReason | undefined;
  /** The handlers that this run or an earlier one notified, and that have not run. Absent if there are none. */
  readonly lostHandlers?: readonly HandlerOnHost[] | undefined;
}

export const noNodeReached = 'no play ran a task on a node';
export const unreadableLine = 'the report is incomplete, because a part of it could not be read';

export class ReportReader {
  readonly #hide: (text: string) => string;
  readonly #hosts = new Map<string, Extract<Line, { kind: 'host' }>>();
  readonly #warnings = new Set<string>();
  readonly #skipped: SkippedTask[] = [];
  readonly #local: LocalTask[] = [];
  readonly #overrides = new Set<string>();
  #resumeAt: string | undefined;
  #noResumeReason: NoResumeReason | undefined;
  /** The last line about each handler of each host. */
  readonly #handlers = new Map<string, HandlerLine>();
  readonly #ranHandlers: HandlerLine[] = [];
  #end = { reachedNode: true, matchedNoHost: false, appliedPlaybook: false, isWholeRun: false };

  /** `hide` masks the secrets in a text. */
  constructor(hide = (text: string): string => text) {
    this.#hide = hide;
  }

  /** Returns null if the line is not part of the report, and otherwise any text that Ansible wrote to the terminal. */
  read(line: string): string | null {
    if (!line.startsWith(reportPrefix)) return null;
    const entry = parseLine(line.slice(reportPrefix.length), this.#hide);
    switch (entry.kind) {
      case 'output':
        return `${entry.text}\n`;
      case 'host':
        this.#hosts.set(entry.host.name, entry);
        break;
      case 'end':
        this.#end = entry;
        break;
      case 'resume':
        this.#resumeAt = entry.task;
        break;
      case 'no_resume':
        this.#noResumeReason = entry.reason;
        break;
      case 'handler':
        this.#handlers.set(JSON.stringify([entry.host, entry.handler]), entry);
        if (entry.state === 'ran') this.#ranHandlers.push(entry);
        break;
      case 'warning':
        this.#warnings.add(entry.text);
        break;
      case 'skipped': {
        const { kind: _, host, ...task } = entry;
        this.#skipped.push({ ...task, hosts: [host] });
        break;
      }
      case 'local':
        this.#local.push({ task: entry.task, file: entry.file, line: entry.line });
        break;
      case 'override':
        this.#overrides.add(entry.file);
    }
    return '';
  }

  /** True if a play names an unknown group and no play had a host. Ansible exits with 0 in that case. */
  get matchedNoHost(): boolean {
    return this.#end.matchedNoHost;
  }

  /** A handler that is still pending when the report ends is lost. */
  handlers(nodes: Nodes): HandlerOutcomes {
    const locate = ({ host, address, handler }: HandlerLine): HandlerOnHost => ({
      host,
      node: nodeAt(nodes, address),
      handler,
    });
    const lines = [...this.#handlers.values()];
    // An interrupted run has no recap.
    const recap = this.#end.appliedPlaybook ? [...this.#hosts.values()] : [];
    const addresses = new Map([
      ...recap.map(({ host, address }) => [host.name, address] as const),
      ...lines.map(({ host, address }) => [host, address] as const),
    ]);
    return {
      hosts: [...addresses].map(([host, address]) => ({ host, node: nodeAt(nodes, address) })),
      isWholeRun: this.#end.isWholeRun,
      ran: this.#ranHandlers.map(locate),
      lost: lines.filter(({ state }) => state === 'pending').map(locate),
    };
  }

  finish(nodes: Nodes): PlaybookReport {
    const hosts = [...this.#hosts.values()].map(({ host, address }) => ({
      ...host,
      node: nodeAt(nodes, address),
    }));
    const warnings = [...this.#warnings, ...(this.#end.reachedNode ? [] : [noNodeReached])];
    const overrides = [...this.#overrides];
    return mergeReports([
      {
        hosts,
        warnings,
        notRehearsed: this.#skipped,
        localTasks: this.#local,
        overrides,
        resumeAt: this.#resumeAt,
        noResumeReason: this.#noResumeReason,
      },
    ]);
  }
}

function nodeAt(nodes: Nodes, address: string | null): string | null {
  return nodes.find((node) => node.address === address)?.name ?? null;
}

/** Lists a task once, however many runs, hosts and loop items have reported it. */
export function mergeReports(reports: readonly Omit<PlaybookReport, 'localTaskCount'>[]): PlaybookReport {
  const skipped = new Map<string, Omit<SkippedTask, 'hosts'> & { readonly hosts: Set<string> }>();
  for (const { hosts, ...task } of reports.flatMap((report) => report.notRehearsed)) {
    const key = JSON.stringify(task);
    const merged = skipped.get(key) ?? { ...task, hosts: new Set<string>() };
    for (const host of hosts) merged.hosts.add(host);
    skipped.set(key, merged);
  }
  const local = new Map(reports.flatMap((report) => report.localTasks).map((task) => [JSON.stringify(task), task]));
  const resumeAt = reports.find((report) => report.resumeAt !== undefined)?.resumeAt;
  const noResumeReason = reports.find((report) => report.noResumeReason !== undefined)?.noResumeReason;
  const lostHandlers = reports.flatMap((report) => report.lostHandlers ?? []);
  return {
    hosts: reports.flatMap((report) => report.hosts),
    warnings: [...new Set(reports.flatMap((report) => report.warnings))],
    notRehearsed: [...skipped.values()].map((task) => ({ ...task, hosts: [...task.hosts].sort() })),
    localTasks: [...local.values()],
    localTaskCount: local.size,
    overrides: [...new Set(reports.flatMap((report) => report.overrides))].sort(),
    ...(resumeAt !== undefined && { resumeAt }),
    ...(resumeAt === undefined && noResumeReason !== undefined && { noResumeReason }),
    ...(lostHandlers.length > 0 && { lostHandlers }),
  };
}

/** Hiding a very short secret would damage these values, which are never the user's text. */
const fixedKeys: ReadonlySet<string> = new Set(['kind', 'reason', 'state', 'address']);

/** A message is cut after masking, because the cut could split a secret. */
function parseLine(text: string, hide: (text: string) => string): Line {
  const revive = (key: string, value: unknown): unknown => {
    if (typeof value !== 'string' || fixedKeys.has(key)) return value;
    return key === 'message' ? hide(value).slice(0, maxMessageLength) : hide(value);
  };
  try {
    return lineSchema.parse(JSON.parse(text, revive));
  } catch {
    return { kind: 'warning', text: unreadableLine };
  }
}
