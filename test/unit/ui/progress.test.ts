import { describe, expect, it } from 'vitest';
import { failure } from '../../../src/core/errors/result.ts';
import { noNode } from '../../../src/core/plan/actions.ts';
import { eventLine } from '../../../src/ui/progress.ts';
import { toDisplayEvent } from '../../../src/ui/warnings.ts';

const meta = 'meta';
const step = { kind: 'step_changed', node: meta, action: 'create_root_disk', disk: null };
const id = 'op-1';

describe('progress event lines', () => {
  it.each([
    [{ kind: 'note', text: 'no manifest' }, 'no manifest'],
    [{ kind: 'warning', node: null, text: 'low' }, 'warning: low'],
    [{ kind: 'warning', node: meta, text: 'low' }, 'warning: meta: low'],
    [{ kind: 'waiting', node: meta, what: 'ssh', timeoutMs: 60_000 }, 'meta: waiting for ssh (at most 60 s)'],
    [
      { kind: 'waiting', node: null, what: 'the deployment', timeoutMs: 600_000 },
      'waiting for the deployment (at most 10 min)',
    ],
    [{ kind: 'operation_opened', operationId: id, command: 'purge', nodes: [] }, 'purge (operation op-1)'],
    [
      { kind: 'step_changed', node: noNode, action: 'erase_home', disk: null, state: 'running' },
      'home: deleting keys and state',
    ],
    [{ kind: 'operation_opened', operationId: id, command: 'up', nodes: [meta] }, 'up: meta (operation op-1)'],
    [{ ...step, state: 'running' }, null, 'meta: creating the root disk'],
    [{ ...step, action: 'start_vm', state: 'running' }, 'meta: starting QEMU'],
    [{ ...step, action: 'start_vm', state: 'complete' }, null, 'meta: starting QEMU: complete'],
    [{ ...step, state: 'complete' }, null, 'meta: creating the root disk: complete'],
    [
      { ...step, action: 'create_data_disk', disk: 'data', state: 'running' },
      null,
      'meta: creating a data disk (data)',
    ],
    [{ kind: 'node_finished', node: meta, result: 'not_started', detail: null }, 'meta: not started'],
    [{ kind: 'node_finished', node: meta, result: 'ready', detail: '7 s' }, 'meta: ready (7 s)'],
    [{ kind: 'checked', name: 'programs', needs: 'ssh', failures: [] }, null, 'checked programs (needs ssh): ok'],
    [
      {
        kind: 'checked',
        name: 'programs',
        needs: 'ssh',
        failures: [{ reason: 'tool_missing', tool: 'ssh', packages: 'openssh-client' }],
      },
      null,
      expect.stringMatching(/^checked programs \(needs ssh\): .*ssh/u),
    ],
    [{ kind: 'operation_closed', operationId: id, status: 'complete' }, null, 'operation op-1: complete'],
  ])('%j', (event, normal, verbose = normal) => {
    expect(eventLine(event, false)).toBe(normal);
    expect(eventLine(event, true)).toEqual(verbose);
  });

  it.each([
    [undefined, 'source'],
    [{ lab: 'copy', home: null }, 'copy'],
  ])('selects the lab in the commands of a failure about %j', (about, lab) => {
    const event = {
      kind: 'node_failed',
      node: meta,
      failure: failure('copy_failed', { node: meta, exitStatus: 1, output: 'not a regular file' }),
      about,
    };
    expect(eventLine(toDisplayEvent(event, { file: null, home: null, lab: 'source' }), false)).toContain(
      `paddock --lab ${lab} exec meta`,
    );
  });

  it('shows the message of a failure', () => {
    const event = {
      kind: 'node_failed',
      node: meta,
      failure: failure('port_taken', { port: 80, address: '127.0.0.1', holder: null }),
    };
    expect(eventLine(toDisplayEvent(event, { file: null, home: null }), false)).toBe(
      'meta: error: port 127.0.0.1:80 is in use by another program. Free the port and retry',
    );
  });
});
