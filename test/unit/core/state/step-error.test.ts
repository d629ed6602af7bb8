import { describe, expect, it } from 'vitest';
import { failure } from '../../../../src/core/errors/result.ts';
import { toStepError } from '../../../../src/core/state/steps.ts';

describe('stepError', () => {
  it('keeps the failed program and the tail of its output', () => {
    const command = {
      name: 'qemu-img',
      argv: ['qemu-img'],
      exitStatus: 1,
      signal: null,
      timedOut: false,
      stderr: 'x'.repeat(9000),
    };
    expect(toStepError(failure('command_failed', { command })).command).toEqual({
      ...command,
      stderr: 'x'.repeat(4096),
    });
  });

  it('does not mistake a command name for a program', () => {
    expect(toStepError(failure('interrupted', { command: 'up' })).command).toBeNull();
  });
});
