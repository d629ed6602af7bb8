import { mkdirSync, realpathSync, symlinkSync, writeFileSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { expect, test } from 'vitest';
import { loadManifest } from '../../../src/lab/manifest.ts';
import { createManifestFiles } from '../../../src/host/project/manifest-files.ts';
import { oneHost } from '../core/manifest/resolve-text.ts';
import { createTestDirectory } from './run-in-process.ts';

/** Reads a manifest with one share from another working directory, through a symlink to the manifest's directory. */
async function readShare(host, directory = 'lab') {
  const root = realpathSync(createTestDirectory());
  mkdirSync(join(root, directory));
  symlinkSync(directory, join(root, 'link'));
  const file = join(root, 'link', 'paddock.yml');
  writeFileSync(file, oneHost(`vm_shares: { host: "${host}", guest: /src }`));
  const result = await loadManifest({ manifests: createManifestFiles(Readable.from([])) }, { file, cwd: '/' });
  return result.ok ? result.value.desired.nodes[0].spec.shares[0].host.replace(root, 'ROOT') : result.failures;
}

test.each([
  ['./code/', 'ROOT/lab/code'],
  ['code', 'ROOT/lab/code'],
  ['.', 'ROOT/lab'],
  ['../code', 'ROOT/code'],
  ['./~', 'ROOT/lab/~'],
  ['/srv/a/../b', '/srv/b'],
  ['~/notes', join(realpathSync(homedir()), 'notes')],
])('the share %s becomes absolute', async (host, expected) => {
  expect(await readShare(host)).toBe(expected);
});

test('a path that the saved manifest cannot represent is rejected', async () => {
  expect(await readShare('code', '{{ lab }}')).toMatchObject([{ reason: 'bad_path' }]);
});
