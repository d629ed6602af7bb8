import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';

const root = join(import.meta.dirname, '../../../src');
const sources = readdirSync(root, { recursive: true, encoding: 'utf8' }).filter((path) => /\.tsx?$/u.test(path));

function filesMatching(pattern: RegExp) {
  return sources.filter((path) => pattern.test(readFileSync(join(root, path), 'utf8'))).sort();
}

test('only the Linux modules mention /proc on the host', () => {
  // Guests always run Linux.
  const aboutGuests =
    /^(core\/(guest|changes|shares)\/|core\/errors\/manifest\.ts$|operations\/host\/boot-check\/steps\.ts$)/u;
  const inAdvice = ['core/errors/state.ts', 'operations/inspect/adopt.ts'];
  const others = filesMatching(/\/proc\b/u).filter((path) => !aboutGuests.test(path) && !inAdvice.includes(path));
  expect(others).toEqual([
    'backends/network/routing.ts',
    'backends/process/scope.ts',
    'backends/qemu/host/kvm.ts',
    'backends/qemu/host/linux.ts',
    'backends/service/watcher/linux.ts',
    'host/system/linux.ts',
  ]);
  expect(filesMatching(/\(Linux only\)/u)).toEqual(expect.arrayContaining(inAdvice));
});

test("no module uses Node's own realpath, which keeps the typed case on a Mac", () => {
  expect(filesMatching(/realpathSync\(/u)).toEqual([]);
});

test('system adapters are reached only through the platform selection', () => {
  const importers = [
    ...filesMatching(/system\/(linux|darwin)\.ts'/u),
    ...filesMatching(/'\.\/(linux|darwin)\.ts'/u).filter((path) => path.startsWith('host/')),
  ];
  expect(importers).toEqual(['host/system/platform.ts']);
});
