// The built switch, with a small heap, between stand-ins for a node, its peer and the gateway.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import fc from 'fast-check';
import { expect, onTestFinished, test, vi } from 'vitest';
import { withPrefix } from '../../../../src/backends/service/switch/gateway-frames.ts';
import { ipFrame, queryFrame } from '../../../fakes/ip-frames.ts';
import { temporaryDirectory } from '../../../fakes/temporary-directory.ts';
import { buildCommand } from '../../../lab/build-command.ts';
import { checkout } from '../../../lab/checkout.ts';
import { callService } from '../../../lab/processes/lab-service.ts';
import { readRefusalLog } from '../../../../src/backends/service-protocol/refusal-log.ts';

/** Gives each name its own address. A slow lookup blocks its thread forever, on a pipe without a writer. */
const resolver = `let count = 0;
require('node:child_process').execFileSync('mkfifo', ['pipe']);
require('node:dns/promises').lookup = async (name) => {
  if (name.startsWith('slow')) await require('node:fs/promises').open('pipe');
  count += 1;
  return [{ address: [198, 18 + (count >> 16), (count >> 8) & 255, count & 255].join('.') }];
};`;

const eventually = (check) => vi.waitFor(check, { timeout: 120_000, interval: 2 });

test('noise, 200,000 names and blocked lookups neither pass, stop other traffic nor fill the memory', async () => {
  buildCommand();
  const directory = temporaryDirectory('paddock-switch-');
  const [control, log, preload] = ['control', 'log', 'resolver.cjs'].map((name) => join(directory, name));
  writeFileSync(preload, resolver);
  const argv = [
    '--max-old-space-size=24',
    '-r',
    preload,
    join(checkout, 'dist/service.cjs'),
    '--paddock-service',
    control,
  ];
  const child = spawn(process.execPath, argv, { cwd: directory, stdio: 'inherit' });
  const roles = [
    { gateway: 'refused', filter: { destinations: ['*.cdn.test', '192.0.2.1'], loopbackPorts: [], log } },
    {},
    { gateway: 'self' },
  ];
  const ports = roles.map((role, index) => ({
    socket: join(directory, `${index}`),
    partition: 0,
    delayMs: 0,
    lossPercent: 0,
    ...role,
  }));
  const servers = ports.map(({ socket }) => createServer().listen(socket));
  onTestFinished(() => {
    child.kill('SIGKILL');
    for (const server of servers) server.close();
  });
  const connections = Promise.all(servers.map(async (server) => (await once(server, 'connection'))[0]));
  await eventually(async () =>
    expect(await callService(control, 'configureSwitch', { ports, hosts: {} })).toBeDefined(),
  );
  const [node, peer, gateway] = await connections;
  node.resume();
  const toPeer = Buffer.alloc(60, 2).fill(4, 0, 6);
  const send = (frames) => {
    node.write(Buffer.concat([...frames, toPeer].map((frame) => withPrefix([frame]))));
    return once(peer, 'data');
  };

  await send(Array.from({ length: 40 }, (_, index) => queryFrame(`slow${index}.cdn.test`)));
  for (let start = 0; start < 100_000; start += 200) {
    const labels = Array.from({ length: 200 }, (_, index) => String(start + index).padEnd(63, 'x'));
    await send(labels.flatMap((label) => [queryFrame(`${label}.cdn.test`), queryFrame(`${label}.corp.test`)]));
  }
  await callService(control, 'inspect');
  expect(readRefusalLog(log)).toHaveLength(1000);
  expect(readRefusalLog(log).reduce((sum, { count }) => sum + count, 0)).toBe(100_000);

  const allowed = ipFrame('tcp', '192.0.2.1', 80);
  for (const data of fc.sample(fc.uint8Array({ maxLength: 80, size: 'max' }), 2000)) {
    await send([
      Buffer.concat([allowed.subarray(0, 14), data]),
      allowed.subarray(0, data.length % allowed.length),
      ipFrame('udp', '192.0.2.1', 53, { data }),
      ipFrame('tcp', '192.0.2.1', 80, { data, fragment: 0x20_00 + data.length }),
    ]);
  }
  await send([allowed]);
  expect((await once(gateway, 'data'))[0]).toEqual(withPrefix([allowed]));
  const peakKib = Number(/VmHWM:\s+(\d+)/u.exec(readFileSync(`/proc/${child.pid}/status`, 'utf8'))[1]);
  expect(peakKib).toBeLessThan(200 * 1024);
});
