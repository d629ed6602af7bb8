import { describe, expect, it } from 'vitest';
import { failure } from '../../../src/core/errors/result.ts';
import { commandFailureJson, failureLines } from '../../../src/ui/errors.ts';

const carried = { file: 'lab.yml', home: null };
const node3 = 'node-3';
const refusal = (action) => ({
  nodes: [node3],
  causes: [{ name: node3, action, changes: [], isBlocked: false }],
  renames: [],
  next: [[action, node3]],
});
const command = {
  name: 'qemu-system-x86_64',
  argv: ['-S'],
  exitStatus: 1,
  signal: null,
  timedOut: false,
  stderr: Array.from({ length: 12 }, (_, index) => `line ${index}`).join('\n'),
};

describe('JSON error output', () => {
  it('has the keys that scripts rely on, at the top and for each failure', () => {
    const document = commandFailureJson([failure('nodes_removed', refusal('destroy'))], carried);
    const shape = {
      error: 'conflict',
      reason: 'nodes_removed',
      message: expect.stringContaining('node-3'),
      nodes: ['node-3'],
      next: ['paddock destroy node-3'],
      left: 'nothing',
      operationId: null,
      command: null,
    };
    expect(document).toEqual({ ...shape, failures: [shape] });
  });

  it('puts the most severe failure first and merges all nodes and advice', () => {
    const document = commandFailureJson(
      [failure('resize_required', refusal('resize')), failure('qemu_exited', { node: 'meta', command })],
      carried,
    );
    expect(document.reason).toBe('qemu_exited');
    expect(document.error).toBe('runtime');
    expect(document.nodes).toEqual(['node-3', 'meta']);
    expect(document.next).toContain('paddock resize -f lab.yml node-3');
    expect(document.failures.map((each) => each.reason)).toEqual(['resize_required', 'qemu_exited']);
    expect(document.command).toEqual(command);
  });

  it('names the interrupted operation', () => {
    const interrupted = failure('operation_interrupted', {
      operationId: 'abc',
      command: 'up',
      evidence: ['pid 4 is gone'],
      next: [],
    });
    expect(commandFailureJson([interrupted], carried).operationId).toBe('abc');
  });

  it('throws on an empty failure list', () => {
    expect(() => commandFailureJson([], carried)).toThrow();
  });
});

describe('text error output', () => {
  it('shows every error and the end of the program output, then the deduplicated advice', () => {
    const twice = failure('nodes_removed', refusal('destroy'));
    const { failures, next } = commandFailureJson(
      [failure('qemu_exited', { node: 'meta', command }), twice, twice],
      carried,
    );
    const lines = failureLines(failures, next);
    expect(lines[0]).toMatch(/^error: node meta: /);
    expect(lines.slice(1, 9)).toEqual(Array.from({ length: 8 }, (_, index) => `  line ${index + 4}`));
    expect(lines.filter((line) => line === 'next: paddock destroy node-3')).toHaveLength(1);
    expect(lines.at(-1)).toMatch(/^next: /);
  });
});
