import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { createTestDirectory, runInProcess } from '../../../unit/cli/run-in-process.ts';

const foreignArch = process.arch === 'arm64' ? 'amd64' : 'arm64';

test.each(['plan', 'doctor'])('%s reports emulation for a manifest of another architecture', async (command) => {
  const folder = createTestDirectory();
  writeFileSync(join(folder, 'paddock.yml'), `all: { hosts: { 10.10.10.10: { vm_arch: ${foreignArch} } } }`);
  const { stdout } = await runInProcess([command, '--json'], folder);
  expect(stdout).toContain('guests of another architecture are emulated');
});

test.each([
  ['aarch64', 0],
  ['x86_64', 0],
  ['riscv64', 2],
])('setup --arch %s exits with %i', async (arch, exit) => {
  expect(await runInProcess(['setup', '--dry-run', '--arch', arch], createTestDirectory())).toMatchObject({ exit });
});
