// A fixture is the record of a template. Sparse files of the recorded sizes stand in for its disks and its memory.
import { mkdirSync, readFileSync, truncateSync, utimesSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { cachePaths } from '../../src/core/image/records.ts';
import { temporaryDirectory } from '../fakes/temporary-directory.ts';
import { copyMiniImages, prepareMiniImage } from '../lab/mini-image.ts';
import { runInProcess } from '../unit/cli/run-in-process.ts';
import { fixtures, openRealCompatLab } from './released.ts';

const id = '0123456789abcdef';

test.each([
  ['template-list.json', 'one-node', ['meta']],
  ['template-addresses.json', 'addresses', ['db', 'web']],
])('a released %s is listed as intact', async (name, manifest, nodes) => {
  for (const { version, text } of await fixtures(name, () => recordTemplate(manifest))) {
    const cache = temporaryDirectory('paddock-compat-');
    const directory = join(cache, cachePaths.templates(process.getuid()), id);
    mkdirSync(directory, { recursive: true, mode: 0o700 });
    writeFileSync(join(directory, 'template.json'), text, { mode: 0o600 });
    for (const { name, bytes, modifiedAtSeconds } of JSON.parse(text).files) {
      const file = join(directory, name);
      writeFileSync(file, '');
      truncateSync(file, bytes);
      utimesSync(file, modifiedAtSeconds, modifiedAtSeconds);
    }
    const { stdout } = await runInProcess(['image', 'list', '--json'], cache, { env: { PADDOCK_CACHE: cache } });
    const { templates } = JSON.parse(stdout);
    expect(templates, version).toMatchObject([{ id, steps: ['first'], problem: null }]);
    expect(templates[0].nodes.sort()).toEqual(nodes);
  }
});

async function recordTemplate(manifest: string): Promise<string> {
  const cache = temporaryDirectory('paddock-compat-');
  copyMiniImages(prepareMiniImage(), cache);
  const lab = openRealCompatLab({ cache, isolateNetwork: true }, manifest);
  onTestFinished(() => lab.close());
  await lab.check('up --cache', { timeoutMs: 500_000 });
  const [{ directory }] = (await lab.json('image list')).templates;
  return readFileSync(join(directory, 'template.json'), 'utf8');
}
