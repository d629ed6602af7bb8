// Installs Paddock with npm in each documented way, and boots a node with the installed command.
/** @module-tag root */
import { beforeAll, expect, test } from 'vitest';
import { temporaryDirectory } from '../fakes/temporary-directory.ts';
import { codeBlocks, openReader } from '../lab/manual-reader.ts';
import { commitWorkingTree } from '../lab/source-repository.ts';

const source = temporaryDirectory('paddock-source-');
const instructions = codeBlocks('README.md').find(({ text }) => text.includes('npm install'));

const installations = {
  'a checkout, as the README says': `cd ../source && ${instructions.text}`,
  'the tarball':
    'cd ../source && npm pack --pack-destination ~ && cd && npm install -g ./paddock-*.tgz && rm -r source',
  'a Git URL': 'npm install -g --allow-git=all "git+file://$HOME/source" && rm -r ../source',
};

beforeAll(() => {
  commitWorkingTree(source);
});

test.each(Object.entries(installations))('an ordinary user can install from %s', async (_name, install) => {
  const { run } = await openReader({ install, directories: { source }, images: { u24: 'local-mini' } });
  await run('paddock init --image u24 --cpu 1 --mem 1GiB && paddock up');
  expect((await run('paddock exec meta -- hostname')).stdout).toBe('meta');
});
