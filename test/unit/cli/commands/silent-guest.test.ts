import { expect, test, vi } from 'vitest';
import { copy, runSession } from '../../../../src/operations/access/sessions.ts';
import { fail, failure, ok } from '../../../../src/core/errors/result.ts';
import { contextOf } from '../model-cli.ts';
import { runningLab } from '../snapshot-lab.ts';

const node = 'meta';
const sessions = {
  exec: (context) => runSession({ command: 'exec', node, argv: ['true'] }, context),
  cp: (context) => copy({ node, direction: 'to_node', sources: ['/f'], destination: '' }, context),
};

test.each(['exec', 'cp'])('a failed %s warns only if the guest does not answer', async (command) => {
  const cli = await runningLab();
  const { guest, events } = cli.ports;
  const result = command === 'exec' ? ok(255) : fail(failure('copy_failed', { node, exitStatus: 255, output: '' }));
  vi.spyOn(guest, command === 'exec' ? 'run' : 'copy').mockResolvedValue(result);
  const emit = vi.spyOn(events, 'emit');
  const warnings = async () => {
    expect(await sessions[command](contextOf(cli))).toEqual(result);
    return emit.mock.calls.map(([event]) => event.warning);
  };
  expect(await warnings()).toEqual([]);
  vi.spyOn(guest, 'check').mockResolvedValue(fail(failure('guest_not_ready', { node, waitedMs: null, lastError: '' })));
  expect(await warnings()).toEqual([{ reason: 'guest_silent', node }]);
});

test('cp reports a changed host key as the identity failure', async () => {
  const cli = await runningLab();
  const { guest } = cli.ports;
  const result = fail(failure('copy_failed', { node, exitStatus: 255, output: '' }));
  vi.spyOn(guest, 'copy').mockResolvedValue(result);
  vi.spyOn(guest, 'check').mockResolvedValue(
    fail(failure('guest_identity', { node, detail: '', differs: 'host key', lockout: { cause: 'host_key' } })),
  );
  expect(await sessions.cp(contextOf(cli))).toMatchObject({ failures: [{ reason: 'guest_identity', node }] });
});
