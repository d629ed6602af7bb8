import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { buildSync } from 'esbuild';
import { root } from '../scripts/lib/checkout.mjs';

/** Bundles bench/main.program.ts, and returns the path of the script. */
export function bundleProgram() {
  // Must be this deep: the helpers in test/lab expect the checkout two directories up.
  const outfile = join(workDirectory(), 'program.mjs');
  buildSync({
    absWorkingDir: root,
    entryPoints: ['bench/main.program.ts'],
    outfile,
    bundle: true,
    platform: 'node',
    format: 'esm',
    external: ['esbuild'],
    banner: { js: "import{createRequire as __cr}from'node:module';const require=__cr(import.meta.url);" },
    define: { PADDOCK_VERSION: '"bench"', 'import.meta.dirname': JSON.stringify(join(root, 'test', 'fakes')) },
    logLevel: 'warning',
  });
  return outfile;
}

const directories = [];
process.on('exit', () => {
  for (const directory of directories) rmSync(directory, { recursive: true, force: true });
});

/** Creates a directory in .cache, which is deleted when this process exits. */
export function workDirectory() {
  mkdirSync(join(root, '.cache'), { recursive: true });
  const directory = mkdtempSync(join(root, '.cache', 'bench-'));
  directories.push(directory);
  return directory;
}
