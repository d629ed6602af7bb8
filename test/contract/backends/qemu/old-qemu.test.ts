import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { ok } from '../../../../src/core/errors/result.ts';
import { temporaryDirectory } from '../../../fakes/temporary-directory.ts';
import { createBackendFixture } from '../hypervisor/fixture.ts';

const supported = {
  version: { qemu: { major: 7, minor: 2, micro: 0 } },
  machines: [{ name: 'pc-q35-7.2', alias: 'q35' }],
  accelerators: [{ name: 'tcg-accel' }],
};

test.each([
  [{ version: { qemu: { major: 6, minor: 2, micro: 0 } } }, 'version 6.2.0'],
  [{ machines: [{ name: 'pc-i440fx-7.2' }] }, 'machine type pc-q35-'],
  [{ machines: undefined }, 'query-machines'],
])('a QEMU that replies %j is refused until it is upgraded', async (oldReplies, lacks) => {
  const searchPath = temporaryDirectory('old-qemu-');
  for (const name of ['qemu-system-x86_64', 'qemu-img']) writeFileSync(join(searchPath, name), '', { mode: 0o755 });
  let replies = { ...supported, ...oldReplies };
  const run = async ({ stdin }) => {
    const lines = Object.entries(replies).map(([id, value]) => JSON.stringify({ id, return: value }));
    return ok({ exitStatus: 0, stdout: stdin === undefined ? 'user\nstream\n' : lines.join('\n'), stderr: '' });
  };
  const { hypervisor } = createBackendFixture({ searchPath, fallbackDirectories: [], programs: { run } });
  expect(await hypervisor.features('amd64')).toMatchObject({
    failures: [{ reason: 'qemu_too_old', lacks: expect.stringContaining(lacks) }],
  });
  replies = supported;
  expect(await hypervisor.features('amd64')).toMatchObject({ value: { version: '7.2.0' } });
});
