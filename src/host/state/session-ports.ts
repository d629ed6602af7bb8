// Records the forwards of sessions for `port` and `status`, and the host ports to which they have moved:
//   NODE.PORT.open   a forward and the process that holds it; it counts only while that process lives
//   NODE.PORT.moved  the host port that stands in for this guest port
// A forward works without its record, so errors are ignored.
import { readdir, readFile, rm } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import * as z from 'zod';
import { attempt, type NodeName } from '../../core/base/primitives.ts';
import type { PortForward } from '../../core/spec/spec.ts';
import { labDirectories } from '../../core/state/paths.ts';
import { processIdentitySchema } from '../../core/state/process-identity.ts';
import type { Processes } from '../../ports/host.ts';
import { ensureDirectory, replacePrivateFile } from '../files/atomic-write.ts';

const portSchema = z.int().min(1).max(65_535);
const openSchema = z.object({
  guestAddress: z.string(),
  guestPort: portSchema,
  hostPorts: z.array(portSchema),
  holder: processIdentitySchema,
});
type OpenRecord = z.infer<typeof openSchema>;

export class SessionPortRecords {
  readonly #processes: Processes;
  readonly #directory: string;
  readonly #node: NodeName;

  constructor(deps: { readonly processes: Processes; readonly keysDirectory: string }, node: NodeName) {
    this.#processes = deps.processes;
    this.#directory = join(dirname(deps.keysDirectory), labDirectories.sessionPorts);
    this.#node = node;
  }

  async list(): Promise<readonly PortForward[]> {
    const names = await readdir(this.#directory).catch(() => []);
    const own = names.filter((name) => name.startsWith(`${this.#node}.`) && name.endsWith('.open'));
    const forwards: PortForward[] = [];
    for (const record of await Promise.all(own.map((name) => this.#read(name, openSchema)))) {
      if (record === undefined || this.#processes.checkLiveness(record.holder) === 'gone') continue;
      const { guestAddress, guestPort, hostPorts } = record;
      forwards.push(...hostPorts.map((hostPort) => ({ hostAddress: '127.0.0.1', hostPort, guestAddress, guestPort })));
    }
    return forwards;
  }

  movedPort(guestPort: number): Promise<number | undefined> {
    return this.#read(`${this.#node}.${guestPort}.moved`, portSchema);
  }

  async add(forward: Omit<OpenRecord, 'holder'>): Promise<void> {
    const stem = join(this.#directory, `${this.#node}.${forward.guestPort}`);
    const moved = forward.hostPorts.find((port) => port !== forward.guestPort);
    await ensureDirectory(this.#directory, { within: dirname(this.#directory) });
    await Promise.allSettled([
      replacePrivateFile(`${stem}.open`, JSON.stringify({ ...forward, holder: this.#processes.self() })),
      ...(moved === undefined ? [] : [replacePrivateFile(`${stem}.moved`, String(moved))]),
    ]);
  }

  /** Leaves the record of a session that has taken the port over. */
  async remove(guestPort: number): Promise<void> {
    const name = `${this.#node}.${guestPort}.open`;
    const record = await this.#read(name, openSchema);
    if (record?.holder.pid === process.pid) await rm(join(this.#directory, name)).catch(() => undefined);
  }

  async #read<T>(name: string, schema: z.ZodType<T>): Promise<T | undefined> {
    const text = await readFile(join(this.#directory, name), 'utf8').catch(() => '');
    return schema.safeParse(attempt((): unknown => JSON.parse(text))).data;
  }
}
