import { PassThrough } from 'node:stream';
import { describe, expect, it } from 'vitest';
import { createTerminalApprover } from '../../../../src/host/system/prompt.ts';

const question = {
  lines: ['deletes node-3'],
  expected: 'destroy',
  command: 'destroy',
  nonInteractiveCommand: ['destroy', '--yes'],
};

function terminal(over: { readonly inputIsTty?: boolean; readonly outputIsTty?: boolean } = {}) {
  const input = Object.assign(new PassThrough(), { isTTY: over.inputIsTty ?? true });
  const output = Object.assign(new PassThrough(), { isTTY: over.outputIsTty ?? true });
  const stop = new AbortController();
  return { input, output, stop, approver: createTerminalApprover({ input, output, signal: stop.signal }) };
}

describe('terminalApprover', () => {
  it.each([
    ['destroy\n', { kind: 'approved' }],
    ['  destroy  \n', { kind: 'approved' }],
    ['yes\n', { kind: 'declined', typed: 'yes' }],
    ['y\n', { kind: 'declined', typed: 'y' }],
    ['\n', { kind: 'declined', typed: '' }],
    ['Destroy\n', { kind: 'declined', typed: 'Destroy' }],
  ])('interprets the answer %j as %j', async (typed, expected) => {
    const { input, output, approver } = terminal();
    const answer = approver.confirm(question);
    input.write(typed);
    expect(await answer).toEqual(expected);
    expect(String(output.read())).toContain('deletes node-3');
  });

  it.each([{ inputIsTty: false }, { outputIsTty: false }])(
    'prints the question without prompting when there is no terminal: %j',
    async (over) => {
      const { input, output, approver } = terminal(over);
      input.write('destroy\n');
      expect(await approver.confirm(question)).toEqual({ kind: 'no_terminal' });
      expect(String(output.read())).toBe('deletes node-3\n');
    },
  );

  it('declines on end of input and terminates the prompt line', async () => {
    const { input, output, approver } = terminal();
    const answer = approver.confirm(question);
    input.end();
    expect(await answer).toEqual({ kind: 'declined', typed: null });
    expect(String(output.read())).toMatch(/to confirm: \n$/u);
  });

  it('declines when interrupted before or during the prompt', async () => {
    const { approver, stop } = terminal();
    const answer = approver.confirm(question);
    stop.abort();
    expect(await answer).toEqual({ kind: 'declined', typed: null });
    expect(await approver.confirm(question)).toEqual({ kind: 'declined', typed: null });
  });
});
