/** @module-tag root */
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { buildSync } from 'esbuild';
import { execa } from 'execa';
import { expect, it, onTestFinished } from 'vitest';
import { startProxy } from '../../../../fakes/proxies.ts';
import { openNetworkNamespace } from '../../../../lab/network/network-namespace.ts';
import { hex, openFixture, useSecureMirror } from '../fixture.ts';
import { sampleRows } from '../../../../setup/tiers.ts';

const roundTripMs = 400;

/**
 * Returns a command prefix for a network namespace in which mirror.invalid and proxy.invalid have a distant IPv4
 * address and an IPv6 address without a route. `servers` maps their ports to servers of this process.
 */
async function openDistantNetwork(directory, servers) {
  const network = openNetworkNamespace(directory);
  onTestFinished(network.close);
  const [nsenter, ...enter] = network.enter;
  const start = async (...command) => {
    const child = spawn(nsenter, [...enter, ...command], { stdio: ['pipe', 'pipe', 'inherit'] });
    onTestFinished(() => void child.stdin.end());
    await once(child.stdout, 'data');
  };
  await start('python3', join(import.meta.dirname, 'delay.py'), 'slow', String(roundTripMs));
  // Without an IPv6 address on the host, the resolver would omit the server's.
  const input = 'link set slow up\naddress add 192.0.2.1/24 dev slow\naddress add fd00::1/128 dev slow\n';
  execFileSync(nsenter, [...enter, 'ip', '-batch', '-'], { input });

  const pairs = [];
  for (const [port, server] of Object.entries(servers)) {
    const path = join(directory, `${port}.sock`);
    const listener = createServer((socket) => server.emit('connection', socket));
    await once(listener.listen(path), 'listening');
    onTestFinished(() => void listener.close());
    pairs.push(`${port}=${path}`);
  }
  const relay = join(directory, 'relay.cjs');
  const entryPoints = [join(import.meta.dirname, 'relay.program.ts')];
  buildSync({ entryPoints, outfile: relay, bundle: true, platform: 'node' });
  await start(process.execPath, relay, ...pairs);

  const hosts = join(directory, 'hosts');
  writeFileSync(hosts, '192.0.2.2 mirror.invalid proxy.invalid\n2001:db8::2 mirror.invalid proxy.invalid\n');
  return [...network.enter, 'unshare', '--mount', 'sh', '-c', 'mount --bind "$0" /etc/hosts && exec "$@"', hosts];
}

it.each(
  sampleRows(3, [
    ['directly', null],
    ['through an HTTP proxy', 'http'],
    ['through a SOCKS proxy', 'socks'],
  ]),
)('downloads %s with a round trip of 400 ms and an unreachable IPv6 address', async (_, kind) => {
  const f = await openFixture();
  const mirror = await useSecureMirror(f);
  const proxy = kind === null ? null : await startProxy(kind, { targetPort: mirror.port });
  if (proxy !== null) f.env.HTTPS_PROXY = `${kind}://proxy.invalid:443`;
  const under = await openDistantNetwork(f.folder, { 443: (proxy ?? mirror).server });

  // The network must defeat a client that gives each address 250 ms, or the download would prove nothing.
  const probe = `net.connect({ host: 'mirror.invalid', port: 443, autoSelectFamilyAttemptTimeout: 250 })
    .on('error', (error) => console.log(error.errors.map((each) => each.code).join()))
    .on('connect', () => process.exit())`;
  const probed = await execa(under[0], [...under.slice(1), process.execPath, '-e', probe]);
  expect(probed.stdout).toBe('ETIMEDOUT,ENETUNREACH');

  const pulled = await f.run(['image', 'pull', 'u24', '--arch', 'amd64', '--json'], { under });
  expect(pulled.exitCode, pulled.stdout).toBe(0);
  expect(pulled.stdout).toContain(`sha256:${hex(f.bytes)}`);
  expect(mirror.requests.at(-1).path).toBe(f.path);
});
