// The protocol of the lab's service is the hash of its bundles.
import { cpSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { bundleService, readServiceBuild } from '../../../scripts/lib/service-bundles.mjs';
import { temporaryDirectory } from '../../fakes/temporary-directory.ts';
import { buildCommand } from '../../lab/build-command.ts';
import { checkout } from '../../lab/checkout.ts';

async function hashOf(root: string): Promise<string> {
  const options = { absWorkingDir: root, bundle: true, minify: true, platform: 'node', format: 'cjs' };
  return (await bundleService(options)).hash;
}

test('the hash follows from the code that the service runs, and from nothing else', async () => {
  const copy = temporaryDirectory('paddock-source-');
  for (const name of ['src', 'qemu', 'package.json', 'tsconfig.json'])
    cpSync(join(checkout, name), join(copy, name), { recursive: true });
  symlinkSync(join(checkout, 'node_modules'), join(copy, 'node_modules'));
  const hashAfterEdit = (path: string, from: string | RegExp, to: string) => {
    const text = readFileSync(join(copy, 'src', path), 'utf8');
    expect(text.replace(from, to)).not.toBe(text);
    writeFileSync(join(copy, 'src', path), text.replace(from, to));
    return hashOf(copy);
  };

  const original = await hashOf(checkout);
  expect(await hashOf(copy)).toBe(original);
  expect(await hashAfterEdit('program.ts', /$/u, "console.log('edited');\n")).toBe(original);
  const withHost = await hashAfterEdit('core/network/package-hosts.ts', 'hosts: [', "hosts: ['added.example', ");
  const withWatcher = await hashAfterEdit('backends/service/watcher/main.ts', /$/u, "console.log('edited');\n");
  expect(new Set([original, withHost, withWatcher]).size).toBe(3);
});

test('the built program has the hash of the built service', () => {
  buildCommand();
  const hash = readServiceBuild(checkout);
  expect(hash).toMatch(/^[0-9a-f]{16}$/u);
  expect(readFileSync(join(checkout, 'dist', 'program.cjs'), 'utf8').includes(`"${hash}"`)).toBe(true);
});
