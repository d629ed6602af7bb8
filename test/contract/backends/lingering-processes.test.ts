// A helper process that survives SIGKILL, as in an uninterruptible wait, fails the command and keeps its socket.
import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { stopShareServers } from '../../../src/backends/shares/virtiofsd.ts';
import { releaseVm } from '../../../src/backends/service/supervisor.ts';
import { createLabSwitch } from '../../../src/backends/switch/supervisor.ts';
import { ok } from '../../../src/core/errors/result.ts';
import { createFakeProcesses, fakeIdentity } from '../../fakes/fake-processes.ts';
import { temporaryDirectory } from '../../fakes/temporary-directory.ts';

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

test('a service that does not free the ports of a VM', async () => {
  const control = socketFile('service.ctl');
  const { processes, exit } = lingering('node', '/dist/service.cjs', '--paddock-service', control);
  // Each reading of the clock finds the request timed out.
  let nowMs = 0;
  vi.spyOn(performance, 'now').mockImplementation(() => (nowMs += 60_000));
  const release = () => releaseVm({ name: 'db', sockets: { monitor: join(control, '../vm.qmp') } }, { processes });
  expect(await release()).toMatchObject({ failures: [{ reason: 'relay_left', node: 'db', pid }] });
  exit();
  expect(await release()).toEqual(ok(undefined));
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
