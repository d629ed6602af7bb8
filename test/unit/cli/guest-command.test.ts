import { describe, expect, it } from 'vitest';
import { createTestDirectory, runInProcess } from './run-in-process.ts';

const lines = ['exec -- pwd', 'ssh -- pwd'];

async function reasonOf(line, home) {
  const options = { cwd: home, env: { PADDOCK_HOME: undefined } };
  return JSON.parse((await runInProcess(['--json', ...line.split(' ')], home, options)).stdout).reason;
}

describe('a command without a node reports why it has no lab', () => {
  it.each(lines)('%s with a mistyped lab', async (line) => {
    expect(await reasonOf(`--lab typo ${line}`, createTestDirectory())).toBe('lab_unknown');
  });

  it.each(lines)('%s outside every project', async (line) => {
    expect(await reasonOf(line, createTestDirectory())).toBe('lab_not_selected');
  });
});
