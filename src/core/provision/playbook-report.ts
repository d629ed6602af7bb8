// Reads the lines in which the plugin in ansible/ reports what Ansible did.
import * as z from 'zod';

const prefix = 'paddock-report: ';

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

const lineSchema = z.discriminatedUnion('kind', [
  z.object({ kind: z.literal('host'), host: hostSchema, address: z.string().nullable() }),
  z.object({ kind: z.literal('end'), reachedNode: z.boolean(), matchedNoHost: z.boolean() }),
  z.object({ kind: z.enum(['warning', 'output']), text: z.string() }),
]);

/** One line of Ansible's recap. `name` is the host's name in the inventory. */
export type HostRecap = Readonly<z.infer<typeof hostSchema>> & { readonly node: string | null };

export interface PlaybookReport {
  readonly hosts: readonly HostRecap[];
  readonly warnings: readonly string[];
}

export const noNodeReached = 'no play ran a task on a node';

export class ReportReader {
  readonly #hosts = new Map<string, Extract<z.infer<typeof lineSchema>, { kind: 'host' }>>();
  readonly #warnings = new Set<string>();
  #end = { reachedNode: true, matchedNoHost: false };

  /** Returns null if the line is not part of the report, and otherwise any text that Ansible wrote to the terminal. */
  read(line: string): string | null {
    if (!line.startsWith(prefix)) return null;
    const entry = parseLine(line.slice(prefix.length));
    if (entry?.kind === 'host') this.#hosts.set(entry.host.name, entry);
    else if (entry?.kind === 'end') this.#end = entry;
    else if (entry?.kind === 'warning') this.#warnings.add(entry.text);
    return entry?.kind === 'output' ? `${entry.text}\n` : '';
  }

  /** True if a play names an unknown group and no play had a host. Ansible exits with 0 in that case. */
  get matchedNoHost(): boolean {
    return this.#end.matchedNoHost;
  }

  finish(nodes: readonly { readonly name?: string; readonly address: string }[]): PlaybookReport {
    const hosts = [...this.#hosts.values()].map(({ host, address }) => ({
      ...host,
      node: nodes.find((node) => node.address === address)?.name ?? null,
    }));
    return { hosts, warnings: [...this.#warnings, ...(this.#end.reachedNode ? [] : [noNodeReached])] };
  }
}

/** Hiding a very short secret can damage a line. */
function parseLine(text: string): z.infer<typeof lineSchema> | undefined {
  try {
    return lineSchema.parse(JSON.parse(text));
  } catch {
    return undefined;
  }
}
