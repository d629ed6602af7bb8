import { execFileSync } from 'node:child_process';
import { readFileSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { hasEfiSystemPartition } from '../../../../src/core/image/partitions.ts';
import { openFixture } from './fixture.ts';

const gptWithEfi = 'label: gpt\nsize=1MiB, type=linux\nsize=1MiB, type=uefi\n';

function makeDisk(f, table, format = 'raw') {
  const raw = join(f.folder, 'disk.raw');
  writeFileSync(raw, '');
  truncateSync(raw, 8 * 2 ** 20);
  execFileSync('sfdisk', ['-q', '--no-tell-kernel', raw], {
    input: table,
    env: { PATH: `${f.env.PATH}:/usr/sbin:/sbin` },
  });
  if (format === 'raw') return raw;
  const file = join(f.folder, 'disk.qcow2');
  execFileSync('qemu-img', ['convert', '-c', '-O', 'qcow2', raw, file]);
  return file;
}

async function importedFirmware(f, ...args) {
  const imported = await f.run(['image', 'import', ...args, '--arch', 'amd64', '--json']);
  expect(imported.exitCode, imported.stderr).toBe(0);
  return JSON.parse(imported.stdout).image.boot;
}

it.each([
  ['qcow2', gptWithEfi, 'uefi'],
  ['raw', gptWithEfi, 'uefi'],
  ['qcow2', 'label: dos\nsize=1MiB, type=83\nsize=1MiB, type=ef\n', 'uefi'],
  ['qcow2', 'label: gpt\nsize=1MiB, type=linux\n', 'both'],
  ['raw', 'label: dos\nsize=1MiB, type=83\n', 'both'],
])('imports a %s file with the table %j as %s', async (format, table, expected) => {
  const f = await openFixture();
  expect(await importedFirmware(f, makeDisk(f, table, format))).toBe(expected);
});

it.each([
  ['no protective entry', (disk) => disk.fill(0x83, 450, 451)],
  ['entries beyond the data', (disk) => disk.fill(0xff, 512 + 72, 512 + 84)],
  ['entries without a size', (disk) => disk.fill(0, 512 + 84, 512 + 88)],
  ['a truncated header', (disk) => disk.subarray(0, 530)],
])('ignores a GPT with %s', async (_, damage) => {
  const disk = readFileSync(makeDisk(await openFixture(), gptWithEfi));
  expect(hasEfiSystemPartition(disk)).toBe(true);
  expect(hasEfiSystemPartition(damage(disk))).toBe(false);
});

it('a repeated import changes the firmware only if it names one', async () => {
  const f = await openFixture();
  const file = makeDisk(f, gptWithEfi, 'qcow2');
  expect(await importedFirmware(f, file)).toBe('uefi');
  expect(await importedFirmware(f, file, '--boot', 'bios')).toBe('bios');
  expect(await importedFirmware(f, file)).toBe('bios');
});
