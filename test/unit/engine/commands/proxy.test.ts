import { expect, test } from 'vitest';
import { ok } from '../../../../src/core/errors/result.ts';
import { localGuestAccess } from '../../../../src/engine/guests/guests.ts';
import { serveProxy } from '../../../../src/operations/access/proxy.ts';
import { cliAfter } from '../../cli/model-cli.ts';
import { oneNode, reasonsOf } from '../lab.ts';

const running = () => cliAfter(oneNode, 'up', 'snapshot save s');

/** `interrupt` runs during the first connection, and `later` after a minute. A second connection ends the proxy. */
async function serve(cli, interrupt, later) {
  const stop = new AbortController();
  const seen = { connections: 0, elapsedMs: 0 };
  const clock = {
    ...cli.ports.clock,
    monotonicMs: () => seen.elapsedMs,
    async sleep(ms) {
      seen.elapsedMs += ms;
      if (seen.elapsedMs === 60_000 && later !== undefined) expect((await cli.run(later)).exit).toBe(0);
    },
  };
  const proxy = async () => {
    seen.connections += 1;
    if (seen.connections === 1) await interrupt();
    else stop.abort();
    return ok(undefined);
  };
  const request = { node: null, port: 1080, signal: stop.signal, onListening: async () => undefined };
  const result = await serveProxy(
    localGuestAccess({ ...cli.ports, clock, guest: { ...cli.ports.guest, proxy } }),
    request,
  );
  return { ...seen, reasons: reasonsOf(result) };
}

test.each([
  ['snapshot restore s --yes', 'before hypervisor.revertDisks'],
  ['restart', 'before hypervisor.launch'],
])('waits while %s has stopped the node', async (command, point) => {
  const cli = await running();
  const halt = async () => expect(await cli.killedAt(command, point)).not.toBeNull();
  expect(await serve(cli, halt, command)).toEqual({ connections: 2, elapsedMs: 60_000, reasons: [] });
});

test('waits for a suspended node, for at most ten minutes', async () => {
  const cli = await running();
  const suspend = () => cli.run('suspend');
  expect(await serve(cli, suspend, 'resume')).toEqual({ connections: 2, elapsedMs: 60_000, reasons: [] });
  expect(await serve(cli, suspend)).toEqual({ connections: 1, elapsedMs: 600_000, reasons: ['node_suspended'] });
});

test.each([
  ['stop', 'vm_not_running'],
  ['destroy --yes', 'no_deployment'],
])('does not wait after %s', async (command, reason) => {
  const cli = await running();
  expect(await serve(cli, () => cli.run(command))).toEqual({ connections: 1, elapsedMs: 1000, reasons: [reason] });
});

test('does not wait for its first connection', async () => {
  const cli = await running();
  await cli.run('suspend');
  expect(await serve(cli, () => undefined)).toEqual({ connections: 0, elapsedMs: 0, reasons: ['node_suspended'] });
});

test('fails if another program takes its port between two connections', async () => {
  const cli = await running();
  const takePort = () => {
    cli.ports.resources.checkPort = async () => 'in_use';
  };
  expect((await serve(cli, takePort)).reasons).toEqual(['proxy_port_unavailable']);
});
