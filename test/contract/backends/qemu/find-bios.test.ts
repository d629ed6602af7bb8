import { mkdirSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { createBackendFixture, must } from '../hypervisor/fixture.ts';
import { installFakeQemu } from '../../../fakes/install-fake-qemu.ts';
import { temporaryDirectory } from '../../../fakes/temporary-directory.ts';

test('detects a missing or truncated BIOS even with cached features', async () => {
  const fake = installFakeQemu(temporaryDirectory('fake-qemu-'));
  const [first, second] = [join(fake.folder, 'first'), join(fake.folder, 'second')];
  for (const folder of [first, second]) mkdirSync(folder);
  fake.tell({ dataFolders: [first, second] });
  const { hypervisor } = createBackendFixture({ searchPath: fake.folder });
  const fault = async () => must(await hypervisor.features('amd64')).biosProblem;
  const file = join(second, 'bios-256k.bin');
  expect(await fault()).toBe(`no readable bios-256k.bin in QEMU's directories (${first}, ${second})`);
  writeFileSync(file, Buffer.alloc(256 * 1024));
  expect(await fault()).toBeNull();
  truncateSync(file, 1000);
  expect(await fault()).toBe(`${file} is not a valid BIOS image (1000 bytes)`);
  rmSync(file);
  expect(await fault()).toContain('no readable bios-256k.bin');
});

test('reports nothing if QEMU does not list its data directories', async () => {
  const fake = installFakeQemu(temporaryDirectory('fake-qemu-'));
  const { hypervisor } = createBackendFixture({ searchPath: fake.folder });
  expect(must(await hypervisor.features('amd64')).biosProblem).toBeNull();
});
