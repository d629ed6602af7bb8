import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { expect, test } from 'vitest';
import { loadManifest } from '../../../src/lab/manifest.ts';
import { renderSavedManifest } from '../../../src/core/manifest/render.ts';
import { parseSavedManifest } from '../../../src/core/recovery/rebuild.ts';
import { createManifestFiles } from '../../../src/host/project/manifest-files.ts';
import { reasonsOf, valueOf } from '../engine/lab.ts';
import { createTestDirectory } from './run-in-process.ts';

const text = 'all: { hosts: { 10.10.10.10: { nodename: meta, vm_protect: true, vm_user_data: ../ud.sh } } }\n';

const read = (file) => loadManifest({ manifests: createManifestFiles(Readable.from([])) }, { file, cwd: '/' });

/** Resolves a manifest in the named directory, with its user data next to that directory. */
async function desiredIn(folder, name) {
  mkdirSync(join(folder, name));
  writeFileSync(join(folder, 'ud.sh'), '#!/bin/sh\n');
  writeFileSync(join(folder, name, 'paddock.yml'), text);
  return valueOf(await read(join(folder, name, 'paddock.yml')));
}

test('the saved manifest finds its user data from any location', async () => {
  const folder = createTestDirectory();
  const { desired, userData } = await desiredIn(folder, 'lab');
  const kept = join(createTestDirectory(), 'manifest.yml');
  writeFileSync(kept, renderSavedManifest(desired));
  const again = valueOf(await read(kept));
  expect(again.userData).toEqual(userData);
  expect(again.desired.nodes.map(({ spec }) => spec)).toEqual(desired.nodes.map(({ spec }) => spec));
  writeFileSync(join(folder, 'ud.sh'), 'no longer a script\n');
  expect(reasonsOf(await read(kept))).toEqual(['user_data_refused']);
  rmSync(join(folder, 'ud.sh'));
  expect(await read(kept)).toMatchObject({
    failures: [{ path: join(folder, 'ud.sh'), problem: 'there is no such file' }],
  });
});

test.each(['{{ lab }}', 'two\nlines'])(
  'the saved manifest is readable even if a manifest cannot express the directory name: %j',
  async (name) => {
    const { desired } = await desiredIn(createTestDirectory(), name);
    expect(parseSavedManifest(renderSavedManifest(desired))?.nodes).toMatchObject([{ protect: true }]);
  },
);
