import { spawnSync } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { readRecipe, listRecipes } from '../../../../src/host/images/cache.ts';
import { needs } from '../../../setup/needs.ts';

const recipes = join(process.cwd(), 'qemu/images');
const checked = spawnSync('shellcheck', ['--version']).status === 0;

/** All shell scripts in the recipes. */
function scripts(): readonly string[] {
  return readdirSync(recipes, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => join(entry.parentPath, entry.name))
    .filter((file) => /^#!\S*(sh|busybox sh)$/m.test(readFileSync(file, 'utf8').split('\n')[0] ?? ''));
}

describe('recipes', () => {
  it('have a description and a stable digest', async () => {
    const names = await listRecipes(recipes);
    expect(names).toContain('mini');
    for (const name of names) {
      const recipe = await readRecipe(recipes, name);
      expect(recipe.digest).toMatch(/^sha256:[0-9a-f]{64}$/);
      expect(await readRecipe(recipes, name)).toEqual(recipe);
    }
  });

  it('pass shellcheck', needs('shellcheck', checked), () => {
    const found = scripts();
    expect(found.length).toBeGreaterThan(8);
    const run = spawnSync('shellcheck', ['-x', '-P', 'SCRIPTDIR', ...found], { encoding: 'utf8' });
    expect(run.stdout).toBe('');
    expect(run.status).toBe(0);
  });

  it.each([
    [
      'mini',
      'missing host tools: mformat mcopy mke2fs debugfs qemu-img; install them with: apt-get install mtools e2fsprogs qemu-utils',
      'apt-* | dpkg-deb',
    ],
    ['mini', /requires a Debian or Ubuntu host.*vm_image: u24$/u, 'none'],
    [
      'debian',
      /^missing host tools: mmdebstrap apt-get mke2fs debugfs qemu-img.*; install them with: apt-get install mmdebstrap apt e2fsprogs qemu-utils/u,
      'none',
    ],
  ])('report all missing host tools of %s and their packages in one line', (name, message, installed) => {
    const recipe = join(recipes, name);
    const commandLine = `PATH=/nonexistent; command() { case $2 in ${installed}) ;; *) return 1 ;; esac; }; set -- /tmp/x /tmp/y; dirname() { echo ${recipe}; }; id() { echo 0; }; uname() { case $1 in -s) echo Linux ;; *) echo x86_64 ;; esac; }; . ${join(recipe, 'build.sh')}`;
    const run = spawnSync('/bin/sh', ['-c', commandLine], { encoding: 'utf8', env: { PATH: '/nonexistent' } });
    expect(run.stderr.trim()).toEqual(typeof message === 'string' ? message : expect.stringMatching(message));
    expect(run.status).toBe(3);
  });
});
