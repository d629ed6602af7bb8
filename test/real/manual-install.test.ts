// Installs Paddock with npm in each documented way, and uses a private checkout with the installed commands.
/** @module-tag root */
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { temporaryDirectory } from '../fakes/temporary-directory.ts';
import { codeBlocks, openReader } from '../lab/hosts/manual-reader.ts';
import { expectFetchFromNode } from '../lab/releases/fetch-from-node.ts';
import { commitWorkingTree } from '../lab/releases/source-repository.ts';

const source = temporaryDirectory('paddock-source-');
// npm cannot install a file with the name .gitignore.
const shipped = commitWorkingTree(source).filter(
  (file) => /^(ansible|docs|examples|qemu|schemas)\//u.test(file) && !file.endsWith('/.gitignore'),
);
const { version } = JSON.parse(readFileSync(join(source, 'package.json'), 'utf8'));
const fromGit = 'npm install -g --prefix ~/.local --allow-git=all "git+file://$HOME/source"';
const instructions = codeBlocks('README.md').find(({ text }) => text.includes('npm install'));

const installations = {
  'a checkout, as the README says': `cd ../source && ${instructions.text}`,
  'the tarball':
    'cd ../source && npm pack --pack-destination ~ && cd && npm install -g --prefix ~/.local ./paddock-*.tgz && rm -r source',
  'a Git URL, over an earlier installation': `${fromGit} && ${fromGit} && rm -r ../source`,
};

test.each(Object.entries(installations))('an ordinary user can install from %s', async (_, install) => {
  const { lab, run } = await openReader({ install, directories: { source }, images: { u24: 'local-mini' } });
  const installed = join(lab.folder, '.local', 'lib', 'node_modules', 'paddock');
  expect(shipped.filter((file) => !existsSync(join(installed, file)))).toEqual([]);
  expect((await run('paddock --version')).stdout).toBe(version);
  expect((await run('git-remote-paddock --help')).stdout).toContain('paddock::');
  await run('paddock init --image u24 --cpu 1 --mem 1GiB');
  expect(JSON.parse((await run('paddock plan --json')).stdout).nodes).toMatchObject([{ outcome: 'create' }]);
  await expectFetchFromNode(lab.folder, 'u24', async (script) => (await run(script)).stdout);
  expect(JSON.parse((await run('cd ~/shop && paddock-inventory --list')).stdout).all.hosts).toHaveLength(1);
});
