// The host's DNS settings as guests see them. QEMU's user network sends every query to the first IPv4 name server in
// resolv.conf, and announces a search list only if it is given one.
import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { attempt } from '../../../core/base/primitives.ts';
import { fail, failure, ok, type Result } from '../../../core/errors/result.ts';
import { parseResolverConfig, type ResolverConfig } from '../../../core/network/resolver-config.ts';
import type { Hypervisor } from '../../../ports/backend.ts';
import { errorCodeOrText } from '../../process/runtime-files.ts';

/** The check has two rounds of queries. */
const roundMs = { thorough: 2_000, quick: 500 };
/** The host's resolver ignores the servers after these. */
const maxServers = 3;
/** A server that reports a missing name or record is working. */
const negativeAnswers = ['ENOTFOUND', 'ENODATA'];

/** A missing or unreadable file counts as empty. */
export function readResolverConfig(): ResolverConfig {
  return parseResolverConfig(attempt(() => readFileSync('/etc/resolv.conf', 'utf8')) ?? '');
}

/** Implements `Hypervisor.checkNameServer`. */
export function createNameServerCheck(): Hypervisor['checkNameServer'] {
  let quick: Promise<Result<string | null>> | undefined;
  return (pace) => (pace === 'quick' ? (quick ??= checkNameServer(roundMs.quick)) : checkNameServer(roundMs.thorough));
}

/** Sends no query unless the host has a server that guests do not use. */
async function checkNameServer(timeoutMs: number): Promise<Result<string | null>> {
  const { servers } = readResolverConfig();
  const server = servers.find((address) => /^\d+(?:\.\d+){3}$/u.test(address)) ?? null;
  const others = servers.slice(0, maxServers).filter((address) => address !== server);
  if (others.length === 0 || process.env['PADDOCK_DNS_CHECK'] === 'off') return ok(server);
  // The guests' server may answer during either round, so that a slow server is not taken for a dead one.
  const first = server === null ? Promise.resolve(false) : answers(server, 2 * timeoutMs);
  if (await Promise.race([first, sleep(timeoutMs, false, { ref: false })])) return ok(server);
  const [isWorking, ...replies] = await Promise.all([first, ...others.map((other) => answers(other, timeoutMs))]);
  const working = others.find((_address, index) => replies[index]);
  // If no server answers, the host is offline and guests lose nothing.
  return isWorking || working === undefined ? ok(server) : fail(failure('name_server_unusable', { server, working }));
}

async function answers(server: string, timeoutMs: number): Promise<boolean> {
  // Loaded on demand, because every launch imports this module and few send queries.
  const { Resolver } = process.getBuiltinModule('node:dns/promises');
  const resolver = new Resolver({ timeout: timeoutMs, tries: 1 });
  // The resolver checks its own timeout only once a second.
  const timer = setTimeout(() => {
    resolver.cancel();
  }, timeoutMs);
  try {
    resolver.setServers([server]);
    await resolver.resolveNs('.');
    return true;
  } catch (error) {
    return negativeAnswers.includes(errorCodeOrText(error));
  } finally {
    clearTimeout(timer);
  }
}
