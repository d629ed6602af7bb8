import { mkdirSync, renameSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { labRegistry } from '../../../src/api/compose.ts';
import { createTestDirectory, runInProcess } from './run-in-process.ts';

const lines = ['exec -- pwd', 'ssh -- pwd'];

async function reasonOf(line, home, cwd = home) {
  const options = { cwd, env: { PADDOCK_HOME: undefined } };
  return JSON.parse((await runInProcess(['--json', ...line.split(' ')], home, options)).stdout).reason;
}

describe('a command without a node reports why it has no lab', () => {
  it.each(lines)('%s with a mistyped lab', async (line) => {
    expect(await reasonOf(`--lab typo ${line}`, createTestDirectory())).toBe('lab_unknown');
  });

  it.each(lines)('%s in a moved project', async (line) => {
    const home = createTestDirectory();
    const project = join(home, 'shop');
    mkdirSync(project);
    for (const [priority, name] of ['one', 'two'].entries())
      await labRegistry.write({ HOME: home }, { name, project, priority });
    renameSync(project, join(home, 'moved'));
    expect(await reasonOf(line, home, join(home, 'moved'))).toBe('project_moved');
  });
});
