// Reads the host's network devices and routes with iproute2.
import { createHash } from 'node:crypto';
import { closeSync, openSync } from 'node:fs';
import * as z from 'zod';
import { parseJson } from '../../core/base/schema.ts';
import { attempt, succeeds } from '../../core/base/primitives.ts';
import { fail, failure, ok, type Result } from '../../core/errors/result.ts';
import type { Link } from '../../core/network/bridge.ts';
import type { HostNetwork } from '../../ports/network.ts';
import type { Programs } from '../../ports/host.ts';
import { realPath } from '../files/fs.ts';

interface NetworkHost {
  readonly programs: Programs;
  readonly platform: 'darwin' | 'linux';
  /** The lab directory, which need not exist. */
  readonly home: string;
}

const linkSchema = z.object({
  ifname: z.string(),
  flags: z.array(z.string()),
  address: z.string().optional(),
  ifalias: z.string().optional(),
  master: z.string().optional(),
  linkinfo: z.object({ info_kind: z.string().optional() }).optional(),
  addr_info: z.array(z.object({ local: z.string().optional(), prefixlen: z.number().optional() })),
});

const routeSchema = z.object({ dst: z.string(), dev: z.string().optional(), type: z.string().optional() });

export function createHostNetwork({ programs, platform, home }: NetworkHost): HostNetwork {
  return {
    async inspect() {
      if (platform !== 'linux') return fail(failure('bridge_unsupported', {}));
      const [links, routes] = await Promise.all([
        query(programs, ['-details', 'address', 'show'], linkSchema),
        query(programs, ['-4', 'route', 'show', 'table', 'all'], routeSchema),
      ]);
      if (!links.ok) return links;
      if (!routes.ok) return routes;
      const owner = { uid: process.getuid?.() ?? 0, home: realPath(home) };
      const digest = createHash('sha256').update(`${owner.uid} ${owner.home}`).digest('hex');
      return ok({
        owner: { ...owner, mac: `02${digest.slice(0, 10).replace(/../gu, ':$&')}` },
        links: links.value.map(toLink),
        routes: routes.value
          // A throw route only defers to the next routing table.
          .filter(({ dst, type }) => dst !== 'default' && type !== 'throw')
          .map(({ dst, dev }) => ({ destination: dst, device: dev ?? null })),
        canOpenTun: canOpenTun(),
      });
    },
  };
}

async function query<T>(programs: Programs, args: readonly string[], row: z.ZodType<T>): Promise<Result<readonly T[]>> {
  const packages = 'iproute2';
  const output = await programs.run({ executable: 'ip', arguments: ['-json', ...args], timeoutMs: 30_000, packages });
  if (!output.ok) return output;
  const rows = z.array(row).safeParse(parseJson(output.value.stdout));
  return rows.success ? ok(rows.data) : fail(failure('tool_missing', { tool: 'ip with JSON output', packages }));
}

function toLink(link: z.output<typeof linkSchema>): Link {
  return {
    name: link.ifname,
    kind: link.linkinfo?.info_kind ?? null,
    mac: link.address ?? null,
    alias: link.ifalias ?? null,
    master: link.master ?? null,
    up: link.flags.includes('UP'),
    carrier: link.flags.includes('LOWER_UP'),
    addresses: link.addr_info.flatMap(({ local, prefixlen }) =>
      local === undefined ? [] : [`${local}/${String(prefixlen)}`],
    ),
  };
}

function canOpenTun(): boolean {
  const descriptor = attempt(() => openSync('/dev/net/tun', 'r+'));
  return descriptor !== null && succeeds(closeSync, descriptor);
}
