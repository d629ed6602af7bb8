import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import type { ProgramRequest, Programs } from '../../../../src/ports/host.ts';
import { findTool } from '../../../../src/backends/qemu/host/capabilities.ts';
import { checkImageLock } from '../../../../src/backends/qemu/process/observe.ts';
import { LineBuffer } from '../../../../src/backends/qemu/monitor/qmp.ts';
import { createProcesses } from '../../../../src/host/system/linux.ts';
import { createBackendFixture } from '../hypervisor/fixture.ts';
import { fail, failure, ok } from '../../../../src/core/errors/result.ts';
import { temporaryDirectory } from '../../../fakes/temporary-directory.ts';
import { ensureSocketDirectory, openPrivateLog } from '../../../../src/backends/process/runtime-files.ts';

function folder(): string {
  return temporaryDirectory('look-');
}

function program(path: string): string {
  writeFileSync(path, '#!/bin/sh\n', { mode: 0o755 });
  return path;
}

const linux = { platform: 'linux', arch: 'amd64' } as const;

test('searches PATH for a tool, then the fallback locations', () => {
  const [one, two] = [folder(), folder()];
  const elsewhere = program(join(two, 'qemu-img'));
  const where = { ...linux, searchPath: `relative:${one}`, fallbackDirectories: [two] };
  expect(findTool('qemu-img', where)).toEqual({ ok: true, value: elsewhere });
  const onPath = program(join(one, 'qemu-img'));
  expect(findTool('qemu-img', where)).toEqual({ ok: true, value: onPath });
});

test('ignores directories and non-executable files, and names the package for each system', () => {
  const at = folder();
  mkdirSync(join(at, 'qemu-system-x86_64'));
  writeFileSync(join(at, 'qemu-img'), '', { mode: 0o644 });
  const where = { ...linux, searchPath: at, fallbackDirectories: [] };
  expect(findTool('qemu-system-x86_64', where)).toMatchObject({ failures: [{ packages: 'qemu-system-x86' }] });
  expect(findTool('qemu-img', { ...where, platform: 'darwin' })).toMatchObject({ failures: [{ packages: 'qemu' }] });
});

test('reports all missing QEMU programs together', async () => {
  const { hypervisor } = createBackendFixture({ searchPath: '/nonexistent', fallbackDirectories: [] });
  expect(await hypervisor.features('amd64')).toMatchObject({
    failures: [{ tool: 'qemu-system-x86_64' }, { tool: 'qemu-img' }],
  });
});

const linuxHost = { platform: 'linux', processes: createProcesses() } as const;

/** A fake qemu-img with separate results for opening an image with and without locking. */
function opening(opens: { readonly minding: boolean; readonly ignoring: boolean }): Programs {
  const run = (request: ProgramRequest) => {
    const opened = request.arguments.includes('-U') ? opens.ignoring : opens.minding;
    const problem = failure('tool_missing', { tool: 'x', packages: 'x' });
    return Promise.resolve(opened ? ok({ exitStatus: 0, stdout: '', stderr: '' }) : fail(problem));
  };
  return {
    run,
    relay: () => Promise.resolve(ok(0)),
    attach: () => Promise.resolve(ok(0)),
  };
}

test('a missing image is not locked', async () => {
  const tools = { programs: opening({ minding: false, ignoring: false }), qemuImg: null };
  expect(await checkImageLock(join(folder(), 'none'), tools)).toBe('free');
});

// Files in /proc always exist, and the lock list is not trusted for that file system.
test.each([
  [{ minding: true, ignoring: true }, 'free'],
  [{ minding: false, ignoring: true }, 'held'],
  [{ minding: false, ignoring: false }, 'unknown'],
] as const)('opens the image if the lock list is unreliable: %j is %s', async (opens, lock) => {
  expect(await checkImageLock('/proc/version', { ...linuxHost, programs: opening(opens), qemuImg: '/x' })).toBe(lock);
});

test('the lock state is unknown without a reliable lock list or qemu-img', async () => {
  const programs = opening({ minding: true, ignoring: true });
  expect(await checkImageLock('/proc/version', { ...linuxHost, programs, qemuImg: null })).toBe('unknown');
});

test('splits lines across any chunk boundary, including multibyte characters', () => {
  const buffer = new LineBuffer(20);
  const bytes = Buffer.from('{"é":1}\r\n\n{"b"');
  expect(buffer.push(bytes.subarray(0, 3))).toEqual([]);
  expect(buffer.push(bytes.subarray(3))).toEqual(['{"é":1}']);
  expect(buffer.push(Buffer.from(':2}\n'))).toEqual(['{"b":2}']);
});

test('limits the length of complete and partial lines', () => {
  expect(new LineBuffer(4).push(Buffer.from('abcde'))).toBeNull();
  expect(new LineBuffer(4).push(Buffer.from('abcde\n'))).toBeNull();
  expect(new LineBuffer(4).push(Buffer.from('abcd\n'))).toEqual(['abcd']);
});

test('a log that is a symlink is refused', () => {
  const at = folder();
  writeFileSync(join(at, 'target'), 'theirs');
  symlinkSync(join(at, 'target'), join(at, 'qemu.log'));
  expect(openPrivateLog(join(at, 'qemu.log'))).toMatchObject({
    failures: [{ reason: 'foreign_file', kind: 'symlink' }],
  });
});

test('rejects a socket directory that is a symlink or cannot be created', () => {
  const at = folder();
  symlinkSync(folder(), join(at, 'link'));
  expect(ensureSocketDirectory(join(at, 'link', 'm'))).toMatchObject({ failures: [{ reason: 'foreign_file' }] });
  writeFileSync(join(at, 'file'), '');
  expect(ensureSocketDirectory(join(at, 'file', 's', 'm'))).toMatchObject({ failures: [{ reason: 'file_error' }] });
});
