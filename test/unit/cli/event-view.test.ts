import { PassThrough } from 'node:stream';
import { describe, expect, it, vi } from 'vitest';
import { commands } from '../../../src/cli/command-table.ts';
import { openEventView, withInterruptNotice } from '../../../src/cli/event-view.ts';
import { mutatingCommandSchema } from '../../../src/core/plan/actions.ts';
import { finalScreen } from '../ui/terminal.ts';

function terminal(over = {}) {
  return Object.assign(new PassThrough(), { isTTY: true, rows: 24, columns: 80, ...over });
}

const finished = { kind: 'node_finished', node: 'meta', result: 'ready', detail: null };

const opened = { kind: 'operation_opened', operationId: 'op', command: 'up', nodes: ['meta', 'idle'] };
const starting = { kind: 'step_changed', node: 'meta', action: 'start_vm', disk: null, state: 'running' };
const closed = (status) => ({ kind: 'operation_closed', operationId: 'op', status });
const warning = (reason, text) => ({ kind: 'warning', node: null, reason, text, next: [] });

async function shown(options) {
  const { stderr, env = { TERM: 'xterm' }, live = true, verbose = false, events = [finished] } = options;
  const view = await openEventView({ stderr, env, live, verbose });
  for (const event of events) view.emit(event);
  view.close();
  return String(stderr.read());
}

describe('openEventView', () => {
  it('renders on a terminal and restores the cursor', async () => {
    const output = await shown({ stderr: terminal(), events: [opened, finished] });
    expect(output).toContain('✓');
    expect(output).toContain('\u001b[?25h');
    expect(output.lastIndexOf('\u001b[?25h')).toBeGreaterThanOrEqual(output.lastIndexOf('\u001b[?25l'));
  });

  it.each([
    ['no terminal', { stderr: terminal({ isTTY: false }) }],
    ['a dumb terminal', { stderr: terminal(), env: { TERM: 'dumb' } }],
    ['continuous integration', { stderr: terminal(), env: { TERM: 'xterm', CI: 'true' } }],
    ['a terminal without a size', { stderr: terminal({ rows: 0, columns: 0 }) }],
    ['a command without a live view', { stderr: terminal(), live: false }],
    ['-v', { stderr: terminal(), verbose: true }],
  ])('writes plain lines for %s', async (_, options) => {
    expect(await shown({ ...options, events: [opened, finished] })).toBe(
      'up: meta, idle (operation op)\nmeta: ready\n',
    );
  });

  it.each(mutatingCommandSchema.options)('%s has the live view', (name) => {
    expect(commands.find((command) => command.name === name)?.showsProgress).toBe(true);
  });

  it.each([
    ['a node with a result', [starting, finished, closed('complete')], [/^✓ meta +\d+ s ready$/u]],
    ['steps without a result', [starting, closed('complete')], [/^✓ meta +\d+ s done$/u]],
    ['an interrupted node', [starting, closed('cancelled')], []],
  ])('leaves only results on the screen after %s', async (_, events, expected) => {
    const screen = finalScreen(await shown({ stderr: terminal(), events: [opened, ...events] }));
    expect(screen).toEqual(expected.map((line) => expect.stringMatching(line)));
  });

  it('leaves the terminal to prompts until the work begins', async () => {
    const events = [{ kind: 'note', text: 'checking' }];
    expect(await shown({ stderr: terminal(), events })).toBe('checking\n');
  });

  it.each([
    ['before', []],
    ['during', [opened]],
  ])('wraps a warning %s the work and keeps its command whole', async (_, events) => {
    const command = `paddock --home /${'directory/'.repeat(10)} restart meta`;
    const stderr = terminal({ columns: 30 });
    const text = `the share has stopped working. To repair it, run ${command}`;
    expect(finalScreen(await shown({ stderr, events: [...events, warning('share', text)] }))).toEqual([
      'warning: the share has stopped',
      '  working. To repair it, run',
      `  ${command}`,
    ]);
  });

  it('prints the warnings of repeated checks once', async () => {
    const events = [
      ...[warning('kvm_denied', 'kvm'), warning('memory_overcommitted', '2GiB'), warning('share', 'a')],
      ...[warning('kvm_denied', 'kvm'), warning('memory_overcommitted', '3GiB'), warning('share', 'b')],
    ];
    const output = await shown({ stderr: terminal({ isTTY: false }), events });
    expect(output).toBe('warning: kvm\nwarning: 2GiB\nwarning: a\nwarning: b\n');
  });
});

describe('answeringInterrupt', () => {
  const emitted = async (whileOpenMs) => {
    vi.useFakeTimers();
    try {
      const events = [];
      const stop = new AbortController();
      const view = withInterruptNotice({ emit: (event) => events.push(event), close: () => undefined }, stop.signal);
      stop.abort('SIGINT');
      await vi.advanceTimersByTimeAsync(whileOpenMs);
      view.close();
      await vi.advanceTimersByTimeAsync(10_000);
      return events;
    } finally {
      vi.useRealTimers();
    }
  };

  it('explains why an interrupted command is waiting and how to exit immediately', async () => {
    expect(await emitted(1000)).toEqual([
      { kind: 'note', text: expect.stringMatching(/^interrupted: .*Ctrl-C again to exit immediately$/u) },
    ]);
  });

  it('prints nothing if the command exits immediately', async () => {
    expect(await emitted(100)).toEqual([]);
  });
});
