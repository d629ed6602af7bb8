import { setImmediate as nextTurn } from 'node:timers/promises';
import { describe, expect, test, vi } from 'vitest';
import { fail, failure, ok } from '../../../../src/core/errors/result.ts';
import { status } from '../../../../src/engine/inspect/status.ts';
import { watchBoot } from '../../../../src/engine/inspect/boot.ts';
import { cachedUp } from '../cached-lab.ts';
import { lab, valueOf } from '../lab.ts';
import { apply, statuses, withSteps } from '../provision/steps-lab.ts';

const signal = new AbortController().signal;
const refusal = (cause) => ({ cause, user: 'dba', detail: '' });
const oneStep = withSteps(['name: harden, run: one'], { dbNodes: 0 });
const kernel = '[    0.000000] Linux version 6.12\n';
const booted = `${kernel}meta login:\n`;

describe('a wait for a login', () => {
  const timeoutSeconds = 400;
  const dropped = { login: 'inconclusive', unanswered: [22] };

  async function wait({
    login = refusal('closed_port'),
    log = () => booted,
    unanswered = [],
    record = {},
    awaitsReboot,
    examination,
  }) {
    const { ports } = lab();
    await apply(ports, oneStep);
    let second = 0;
    if (examination) vi.spyOn(ports.rootShell, 'query').mockResolvedValue(ok(`${examination}\nexamined`));
    vi.spyOn(ports.clock, 'monotonicMs').mockImplementation(() => second * 1000);
    vi.spyOn(ports.guest, 'tryNewLogin').mockResolvedValue(login);
    vi.spyOn(ports.hypervisor, 'unansweredPorts').mockResolvedValue(unanswered);
    vi.spyOn(ports.hypervisor, 'watchConsole').mockImplementation(async (_vm, ended, onLog) => {
      for (; !ended.aborted; second += 1) {
        onLog(log(second));
        await nextTurn();
      }
      return log(second);
    });
    const node = { ...valueOf(await ports.store.read()).nodes.meta, machine: { accelerator: 'tcg' }, ...record };
    const { failures } = await watchBoot(ports, { record: node, signal, awaitsReboot }, async (controls) => {
      const hasEnded = () => second >= timeoutSeconds || controls.signal.aborted;
      while (!hasEnded()) await nextTurn();
      return fail(failure('guest_not_ready', { node: 'meta', waitedMs: 0, lastError: '' }));
    });
    return [failures[0].lockout?.cause, Math.floor(second / 10) * 10];
  }

  test.each([
    ['a refused key', { login: refusal('login_key') }, 'login_key', 30],
    ['a firewall that rejects', { examination: 'found iptables 22' }, 'closed_port', 30],
    ['a firewall that drops', { ...dropped, examination: 'found nftables 22 inet filter input' }, 'filtered_port', 30],
    ['a firewall in an unfinished boot', { ...dropped, examination: 'found ufw 22\nbooting' }, 'filtered_port', 130],
    ['a closed port', {}, 'closed_port', 130],
    ['a closed port after a restore', { log: () => '' }, 'closed_port', 130],
    ['a closed port under KVM', { record: { machine: { accelerator: 'kvm' } } }, 'closed_port', 70],
    ['a closed port with a long timeout', { record: { bootTimeoutSeconds: 3000 } }, 'closed_port', 310],
    [
      'a firewall that logs',
      { login: 'inconclusive', unanswered: [22], log: (at) => `[ ${at}.0] IN=eth0 OUT=` },
      'filtered_port',
      130,
    ],
  ])('ends early for %s', async (_name, guest, cause, seconds) => {
    expect(await wait(guest)).toEqual([cause, seconds]);
  });

  test.each([
    ['a slow server', { login: 'inconclusive', unanswered: [80] }],
    ['a slow boot', { log: () => kernel }],
    ['services that start after the prompt', { log: (at) => `${booted}[  OK  ] Started unit ${at}` }],
    ['a slow shutdown', { log: () => `${booted}[  OK  ] Stopped target Multi-User System.` }],
    ['a silent shutdown before a reboot', { awaitsReboot: true }],
    ['a first boot', { record: { guest: null } }],
  ])('continues for %s', async (_name, guest) => {
    expect(await wait(guest)).toEqual([undefined, timeoutSeconds]);
  });
});

test('up tries a new login only after a step has run, and status only with --check', async () => {
  const { ports } = lab();
  const login = vi.spyOn(ports.guest, 'tryNewLogin').mockResolvedValue(refusal('login_key'));
  vi.spyOn(ports.guest, 'keepOldConnection').mockResolvedValue(true);
  const expected = [{ reason: 'guest_locked_out', lockout: { cause: 'login_key', hasOpenConnection: true } }];
  expect(valueOf(await apply(ports, oneStep)).status).toBe('complete');
  expect(ports.seen.flatMap((event) => event.warning ?? []).slice(-1)).toMatchObject(expected);
  await apply(ports, oneStep);
  await status(ports, { scope: null });
  expect(login).toHaveBeenCalledTimes(1);
  expect(valueOf(await status(ports, { scope: null, check: { signal } })).nodes[0].warnings).toMatchObject(expected);
});

test('a server that restarts is no lock-out', async () => {
  const { ports } = lab();
  vi.spyOn(ports.guest, 'tryNewLogin').mockResolvedValueOnce(refusal('closed_port'));
  await apply(ports, oneStep);
  expect(ports.seen.map((event) => event.warning?.reason)).not.toContain('guest_locked_out');
});

test('a step that sudo refuses stays pending, and runs after the repair', async () => {
  const { host, ports } = lab();
  const refused = failure('guest_script_refused', {
    node: 'meta',
    script: '',
    detail: '',
    lockout: refusal('sudo_rule'),
  });
  vi.spyOn(ports.guest, 'runStep').mockResolvedValueOnce(fail(refused));
  expect(statuses(valueOf(await apply(ports, oneStep)))).toEqual({ harden: 'pending' });
  await apply(ports, oneStep);
  expect(host.steps.runs).toEqual(['meta harden']);
});

test('a step whose login fails starts once the guest is back', async () => {
  const { host, ports } = lab();
  vi.spyOn(ports.guest, 'runStep').mockImplementationOnce(async (_target, { onFailedLogin }) => {
    onFailedLogin();
    return fail(failure('guest_not_ready', { node: 'meta', waitedMs: null, lastError: '' }));
  });
  expect(statuses(valueOf(await apply(ports, oneStep)))).toEqual({ harden: 'done' });
  expect(host.steps.runs).toEqual(['meta harden']);
});

test('a reboot that sudo refuses fails without a wait', async () => {
  const { ports } = lab();
  vi.spyOn(ports.guest, 'capture').mockImplementation((_target, { onOutput }) =>
    onOutput({ from: 'stderr', text: 'sudo: a password is required\n' }),
  );
  const { failures } = valueOf(await apply(ports, withSteps(['name: harden, run: one, reboot: true'], { dbNodes: 0 })));
  expect(failures.at(-1).failure).toMatchObject({ script: 'reboot', lockout: { cause: 'sudo_rule' } });
});

test('the cache saves nothing after the step that locks Paddock out', async () => {
  const { host, ports } = lab();
  vi.spyOn(ports.guest, 'tryNewLogin').mockImplementation(async () =>
    host.steps.runs.length === 0 ? 'accepted' : refusal('login_key'),
  );
  const reservedAfter = [];
  vi.spyOn(ports.guest, 'keepOldConnection').mockImplementation(
    async () => reservedAfter.push(host.steps.runs.at(-1)) > 0,
  );
  const { cache } = valueOf(await cachedUp(ports, withSteps(['name: harden, run: one', 'name: later, run: two'])));
  expect(cache).toMatchObject({ saved: null, notSaved: 'guest_modified', checkpoints: [{ steps: 0 }] });
  // A checkpoint must leave the open connection to the next step, which may open the firewall again.
  expect(reservedAfter.filter((run) => !run.endsWith('later'))).toEqual([]);
});
