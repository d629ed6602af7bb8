// A helper process that survives SIGKILL, as in an uninterruptible wait, fails the command and keeps its socket.
import { once } from 'node:events';
import { createServer, Socket } from 'node:net';
import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { stopShareServers } from '../../../src/backends/shares/virtiofsd.ts';
import { serviceBuild } from '../../../src/backends/service-protocol/calls.ts';
import { createShareWatchers } from '../../../src/backends/shares/watchers.ts';
import { createLabSwitch } from '../../../src/backends/network/lab-switch.ts';
import { ok } from '../../../src/core/errors/result.ts';
import { createFakeProcesses, fakeIdentity } from '../../fakes/fake-processes.ts';
import { temporaryDirectory } from '../../fakes/temporary-directory.ts';
import { releaseVm } from '../../../src/backends/service-client/vms.ts';
import { createLabService } from '../../../src/backends/service-client/lab-service.ts';

const pid = 4242;
const lock = { stillOwned: async () => ok(undefined) };

/** Signals are only recorded, and the clock runs fast. The process exits when `exit` is called. */
function lingering(...argv: string[]) {
  let nowMs = 0;
  const clock = vi.spyOn(performance, 'now').mockImplementation(() => (nowMs += 2_000));
  const kill = vi.spyOn(process, 'kill').mockReturnValue(true);
  onTestFinished(() => {
    clock.mockRestore();
    kill.mockRestore();
  });
  const processes = createFakeProcesses();
  processes.findByArguments = (wanted) =>
    processes.verdicts.has(pid) || !wanted.every((each) => argv.includes(each))
      ? []
      : [{ kind: 'present', identity: fakeIdentity(pid), argv }];
  return { processes, signals: kill.mock.calls, exit: () => processes.verdicts.set(pid, 'gone') };
}

function socketFile(name: string): string {
  const file = join(temporaryDirectory('left-'), name);
  writeFileSync(file, '');
  return file;
}

test("the lab's service", async () => {
  const control = socketFile('service.ctl');
  const { processes, signals, exit } = lingering('node', '/dist/service.cjs', '--paddock-service', control);
  const labSwitch = createLabSwitch({ processes, directory: join(control, '..') });
  const stop = () => labSwitch.stopIfUnused(lock, { members: [], hostSubnet: null });
  expect(await stop()).toMatchObject({ failures: [{ reason: 'switch_left', pid }] });
  expect(signals).toEqual([[pid, 'SIGKILL']]);
  expect(existsSync(control)).toBe(true);
  exit();
  expect(await stop()).toEqual(ok(undefined));
  expect(existsSync(control)).toBe(false);
});

/** Listens as a lab's service. Without a reply, it stays silent, and each wait for it ends at once. */
async function standInService(reply: (name: string) => object | undefined = () => undefined) {
  const directory = join(temporaryDirectory('left-'), 'run/lab');
  mkdirSync(directory, { recursive: true, mode: 0o700 });
  const control = join(directory, 'service.ctl');
  const server = createServer((client) =>
    client.on('data', (request) => {
      const answer = reply(JSON.parse(String(request)).name);
      if (answer) client.end(`${JSON.stringify({ protocol: serviceBuild(), ...answer })}\n`);
      else waiting.at(-1).emit('timeout');
    }),
  ).listen(control);
  await once(server, 'listening');
  const timeouts = vi.spyOn(Socket.prototype, 'setTimeout');
  const waiting = timeouts.mock.contexts;
  onTestFinished(() => {
    timeouts.mockRestore();
    server.close();
  });
  const found = lingering('node', '/dist/service.cjs', '--paddock-service', control);
  const target = {
    name: 'db',
    uuid: 'id',
    rootDisk: join(directory, 'root.qcow2'),
    sockets: { monitor: join(directory, 'vm.qmp') },
  };
  const kills = () => found.signals.filter(([, signal]) => signal !== 'SIGCONT');
  return { ...found, directory, control, target, kills, host: { processes: found.processes, directory, env: {} } };
}

test('a service that does not free the ports of a VM', async () => {
  const { target, host, exit } = await standInService();
  expect(await releaseVm(target, host)).toMatchObject({ failures: [{ reason: 'relay_left', node: 'db', pid }] });
  exit();
  expect(await releaseVm(target, host)).toEqual(ok(undefined));
});

test.each([
  ['is silent', undefined, null],
  ['meets an exception', { error: 'broken' }, 'broken'],
])('a service that %s is not killed, and nothing counts as done', async (_, reply, detail) => {
  const { directory, control, target, host, kills } = await standInService(() => reply);
  const failed = { failures: [{ reason: 'service_failed', pid, detail }] };
  expect(await createLabSwitch(host).stopIfUnused(lock, { members: [], hostSubnet: null })).toEqual(ok(undefined));
  const service = createLabService(directory, host);
  expect(await service.start(lock)).toMatchObject(failed);
  expect(await service.listAutoPorts('id')).toMatchObject(failed);
  expect(await service.inspect()).toEqual({ state: 'unresponsive', pid });
  expect(await createShareWatchers(host).hold(target)).toMatchObject(failed);
  expect([kills(), existsSync(control)]).toEqual([[], true]);
});

test.each([
  ['inspect', 2, undefined],
  ['configureSwitch', 1, { error: 'broken' }],
])('a switch whose call %s fails is reported, and keeps its processes', async (failing, count, reply) => {
  let calls = 0;
  const network = { ports: [], hosts: {} };
  const { directory, host, target, kills } = await standInService((name) =>
    name === failing && (calls += 1) >= count ? reply : { value: name === 'inspect' ? { network } : network },
  );
  const netdev = {
    type: 'stream',
    id: 'private',
    server: true,
    addr: { type: 'unix', path: join(directory, 'vm.net') },
  };
  host.processes.inspect = () => ({
    kind: 'present',
    identity: fakeIdentity(7),
    argv: [
      'qemu',
      '-uuid',
      target.uuid,
      '-blockdev',
      JSON.stringify({ driver: 'file', filename: target.rootDisk }),
      '-netdev',
      JSON.stringify(netdev),
    ],
  });
  const vm = { ...target, process: fakeIdentity(7) };
  const members = [{ vm, isStarting: true, conditionsOn: () => ({ partition: 0, delayMs: 0, lossPercent: 0 }) }];
  const connected = await createLabSwitch(host).connect(lock, { members, hostSubnet: null });
  expect([connected, kills()]).toMatchObject([{ failures: [{ reason: 'service_failed', pid }] }, []]);
});

test('a service of another protocol is not taken for one without ports', async () => {
  const { directory, host } = await standInService(() => ({ protocol: 'other' }));
  const listed = await createLabService(directory, host).listAutoPorts('id');
  expect(listed).toMatchObject({ failures: [{ reason: 'service_outdated' }] });
});

test('a share server', async () => {
  const { processes, signals, exit } = lingering('/usr/libexec/virtiofsd', '--socket-path=/run/b');
  const stop = () => stopShareServers(['/run/a', '/run/b'], processes);
  expect(await stop()).toMatchObject({ failures: [{ reason: 'share_server_left', sockets: ['/run/b'] }] });
  expect(signals).toEqual([
    [pid, 'SIGTERM'],
    [pid, 'SIGKILL'],
  ]);
  exit();
  expect(await stop()).toEqual(ok(undefined));
});
