// A helper process that survives SIGKILL, as in an uninterruptible wait, fails the command and keeps its socket.
import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { stopShareServers } from '../../../src/backends/shares/virtiofsd.ts';
import { stopRelay } from '../../../src/backends/relay/supervisor.ts';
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

test('a port relay', async () => {
  const control = socketFile('m.c');
  const { processes, signals, exit } = lingering('node', '/dist/relay.cjs', '--paddock-relay', control);
  const stop = () => stopRelay({ name: 'db', sockets: { monitor: control.slice(0, -2) } }, lock, { processes });
  expect(await stop()).toMatchObject({ failures: [{ reason: 'relay_left', node: 'db', pid }] });
  expect(signals).toEqual([[pid, 'SIGKILL']]);
  expect(existsSync(control)).toBe(true);
  exit();
  expect(await stop()).toEqual(ok(undefined));
  expect(existsSync(control)).toBe(false);
});

test('the network switch', async () => {
  const control = socketFile('switch.ctl');
  const script = '/dist/switch.cjs';
  const { processes, signals, exit } = lingering('node', script, '--paddock-switch', control);
  const labSwitch = createLabSwitch({ processes, directory: join(control, '..'), script });
  const stop = () => labSwitch.stopIfUnused(lock, { members: [], hostSubnet: null });
  expect(await stop()).toMatchObject({ failures: [{ reason: 'switch_left', pid }] });
  expect(signals).toEqual([[pid, 'SIGKILL']]);
  expect(existsSync(control)).toBe(true);
  exit();
  expect(await stop()).toEqual(ok(undefined));
  expect(existsSync(control)).toBe(false);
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
