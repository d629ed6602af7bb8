import { expect, test, vi } from 'vitest';
import { fitToTerminal } from '../../../../src/core/base/wrap.ts';
import { describeFailure } from '../../../../src/core/errors/catalog.ts';
import { fail, failure, ok } from '../../../../src/core/errors/result.ts';
import { checkMemorySavable } from '../../../../src/engine/preflight/saved-vm.ts';
import { warningTexts } from '../../../../src/ui/warnings.ts';
import { runningLab, succeed } from '../snapshot-lab.ts';

const sudoRefusal = { cause: 'sudo_rule', user: 'dba', detail: 'sudo: a password is required' };
const sudoScript = 'echo "dba ALL=(ALL) NOPASSWD:ALL" >>/etc/sudoers';
const sudoRepair = `paddock console --root meta --run '${sudoScript}'`;

async function check(cli) {
  const { exit, answer } = await cli.run('status meta --check --exit-code');
  return { exit, ...answer.nodes[0] };
}

function observe({ ports: { guest } }, changes) {
  for (const method of ['check', 'awaitReady']) {
    const original = guest[method];
    vi.spyOn(guest, method).mockImplementation(async (...args) => {
      const result = await original(...args);
      const info = result.value.info ?? result.value;
      Object.assign(info, changes(info));
      return result;
    });
  }
}

test('only --check --exit-code fails for a selected node that does not run', async () => {
  const cli = await runningLab();
  await succeed(cli, 'stop node-1');
  expect(await check(cli)).toMatchObject({ exit: 0, healthy: true });
  await succeed(cli, 'status --check');
  expect((await cli.run('status --check --exit-code')).exit).toBe(10);
  expect((await cli.run('status --exit-code')).exit).toBe(2);
});

test('up probes writes only after errors, and its warning ends with the problem', async () => {
  const cli = await runningLab();
  let text = 'paddock-unwritable /data\n';
  const probe = vi
    .spyOn(cli.ports.guest, 'capture')
    .mockImplementation((_, run) => run.onOutput({ from: 'stdout', text }).then(() => ok(0)));
  const warningDetails = [{ reason: 'file_system_unwritable', next: ['paddock restart meta'] }];
  await succeed(cli, 'up');
  expect(probe).not.toHaveBeenCalled();
  observe(cli, () => ({ hasDiskErrors: true }));
  expect(await succeed(cli, 'up meta')).toMatchObject({ nodes: [{ warningDetails }] });
  expect(await succeed(cli, 'up meta')).toMatchObject({ operationId: null, nodes: [{ warningDetails }] });
  expect(await check(cli)).toMatchObject({ exit: 10, warningDetails });
  text = '';
  expect(await check(cli)).toMatchObject({ exit: 0, warnings: [] });
  expect(await succeed(cli, 'up meta')).toMatchObject({ nodes: [{ warnings: [] }] });
});

test.each([
  [{ state: 'not_running', pending: ['meta', 'node-1'] }, [false, false]],
  [{ pending: ['node-1'] }, [true, false]],
  [{ gateway: { connected: false, pid: null, nodes: ['meta'] } }, [false, true]],
])('a switch with %j makes the affected nodes unhealthy', async (problem, expected) => {
  const cli = await runningLab();
  vi.spyOn(cli.ports.labSwitch, 'inspect').mockResolvedValue({ state: 'running', pid: 7, pending: [], ...problem });
  const { exit, answer } = await cli.run('status --check --exit-code');
  expect([exit, answer.nodes.map(({ healthy }) => healthy)]).toEqual([10, expected]);
});

test('a full file system is only a warning', async () => {
  const cli = await runningLab();
  const text = 'paddock-full /data\n';
  vi.spyOn(cli.ports.guest, 'capture').mockImplementation((_, run) =>
    run.onOutput({ from: 'stdout', text }).then(() => ok(0)),
  );
  expect(await check(cli)).toMatchObject({ exit: 0, warningDetails: [{ reason: 'file_system_full' }] });
});

test('a slow guest gets more time', async () => {
  const cli = await runningLab();
  const late = fail(failure('guest_not_ready', { node: 'meta', waitedMs: 10_000, lastError: '' }));
  vi.spyOn(cli.ports.guest, 'check').mockResolvedValue(late);
  expect(await check(cli)).toMatchObject({ exit: 0, guest: { answers: true } });
  vi.spyOn(cli.ports.guest, 'awaitReady').mockResolvedValue(late);
  expect(await check(cli)).toMatchObject({ exit: 10, guest: { timedOut: true } });
});

test('an SSH server that is reloading gets more time', async () => {
  const cli = await runningLab();
  const reset = failure('guest_not_ready', { node: 'meta', waitedMs: 0, lastError: 'Connection reset by peer' });
  vi.spyOn(cli.ports.guest, 'check').mockResolvedValue(fail(reset));
  expect(await check(cli)).toMatchObject({ exit: 0, guest: { answers: true } });
});

test('a refusal by sudo is the only warning', async () => {
  const cli = await runningLab();
  vi.spyOn(cli.ports.guest, 'tryNewLogin').mockResolvedValue(sudoRefusal);
  observe(cli, ({ marker }) => ({ marker: { ...marker, files: 'with sudo' }, files: 'without sudo' }));
  expect(await check(cli)).toMatchObject({ exit: 10, guest: { undone: [] }, warningDetails: [{ next: [sudoRepair] }] });
});

test('a save that sudo prevents suggests the whole repair', async () => {
  const { ports, state } = await runningLab();
  const { meta } = state().nodes;
  const spec = { ...meta.spec, shares: [{ host: '/src', guest: '/src' }] };
  const record = { ...meta, spec, shareServers: { outputs: { transport: '9p' } } };
  const refused = failure('guest_script_refused', {
    node: 'meta',
    script: 'saved-shares',
    detail: '',
    lockout: sudoRefusal,
  });
  vi.spyOn(ports.guest, 'tryNewLogin').mockResolvedValue(sudoRefusal);
  vi.spyOn(ports.guest, 'runScript').mockResolvedValue(fail(refused));
  const { reason, message, next } = describeFailure(
    (await checkMemorySavable(ports, [record], 'snapshot')).failures[0],
  );
  expect([reason, next[0].at(-1)]).toEqual(['memory_not_savable', sudoScript]);
  expect(message).toMatch(/needs sudo[^…]*$/u);
});

test.each([
  [true, 'found missing_key', /^paddock restart meta$/u],
  [true, 'found allow_users ssh', /^paddock exec meta -- sudo sh -c .*AllowUsers dba/u],
  [false, 'found allow_users ssh', /^paddock console --root meta --run .*AllowUsers dba/u],
  [false, 'found allow_users ssh;reboot', /^paddock console --root meta$/u],
])('with an open connection (%s), %j leads to %s', async (isOpen, found, command) => {
  const cli = await runningLab();
  const { guest, rootShell } = cli.ports;
  vi.spyOn(guest, 'tryNewLogin').mockResolvedValue({ cause: 'login_key', user: 'dba', mayBeBooting: true });
  vi.spyOn(guest, 'keepOldConnection').mockResolvedValue(isOpen);
  vi.spyOn(guest, 'queryOldConnection').mockResolvedValue(`${found}\nexamined\n`);
  vi.spyOn(rootShell, 'query').mockResolvedValue(ok(`${found}\nexamined\n`));
  expect(await check(cli)).toMatchObject({ exit: 10, warningDetails: [{ next: [expect.stringMatching(command)] }] });
});

test('the repair keeps its own line on a narrow terminal', () => {
  const [text] = warningTexts([{ reason: 'guest_locked_out', node: 'meta', lockout: sudoRefusal }], {
    home: null,
    file: null,
  });
  expect(fitToTerminal(text, { isTTY: true, columns: 30 }).split('\n').at(-1)).toBe(`  next: ${sudoRepair}`);
});

test.each([
  ['a.service loaded failed failed A\n', 0, 'units_failed', [{ unit: 'a.service', state: 'failed' }]],
  ['', 1, 'units_unchecked', undefined],
])('the units %j with exit status %i give only the warning %s', async (text, status, reason, failedUnits) => {
  const cli = await runningLab();
  vi.spyOn(cli.ports.guest, 'capture').mockImplementation((_, run) =>
    run.onOutput({ from: 'stdout', text }).then(() => ok(status)),
  );
  const result = await check(cli);
  expect(result).toMatchObject({ exit: 0, warningDetails: [{ reason }] });
  expect(result.failedUnits).toEqual(failedUnits);
});
