import { build, type BuildOptions, type Plugin } from 'esbuild';
import { execFileSync } from 'node:child_process';
import { existsSync, mkdtempSync, renameSync } from 'node:fs';
import { join } from 'node:path';
import { serviceBuild } from '../../src/backends/service-protocol/calls.ts';
import { checkout } from '../lab/checkout.ts';

const common = {
  absWorkingDir: checkout,
  bundle: true,
  minify: true,
  platform: 'node',
  format: 'cjs',
  target: 'node20',
  charset: 'ascii',
  legalComments: 'none',
  define: {
    PADDOCK_VERSION: '"0.0.0-mortal"',
    'import.meta.url': '__moduleUrl',
    'import.meta.dirname': '__dirname',
  },
  logLevel: 'error',
} as const satisfies BuildOptions;

const composing = (composer: string): Plugin => ({
  name: 'composing',
  setup(plan) {
    let isReplaced = false;
    plan.onResolve({ filter: /\/compose\.ts$/ }, ({ importer }) => {
      if (!importer.endsWith('/operations/open-context.ts')) return undefined;
      isReplaced = true;
      return { path: join(checkout, 'test/crash', composer) };
    });
    // Without the wrapper, a command has no crash points, and a test of every point would pass.
    plan.onEnd(() => ({ errors: isReplaced ? [] : [{ text: `the build does not use ${composer}` }] }));
    plan.onResolve({ filter: /\/live-view\.tsx$/ }, (found) => ({ path: found.path, external: true }));
  },
});

/** CommonJS has no import.meta. */
const moduleUrl = "var __moduleUrl='file://'+__filename.split('/').map(encodeURIComponent).join('/');";

export interface CrashBuild {
  readonly path: string;
}

/**
 * Builds the command with its ports wrapped by `composer`, once per test run. The default wrapper kills the process at the
 * point that `PADDOCK_CRASH_AT` counts or names. The build is inside the checkout so that it finds the shipped data files.
 */
export async function buildCrashCli(composer = 'mortal-compose.program.ts'): Promise<CrashBuild> {
  const bundles = process.env['PADDOCK_TEST_BUNDLES'];
  if (bundles === undefined) throw new Error('the global test setup has not run');
  const folder = join(bundles, composer);
  if (!existsSync(folder)) {
    const staging = mkdtempSync(`${folder}-`);
    await buildInto(staging, composer);
    try {
      renameSync(staging, folder);
    } catch (error) {
      // Another worker may have finished the same build first.
      if (!existsSync(folder)) throw error;
    }
  }
  return { path: join(folder, 'paddock.cjs') };
}

async function buildInto(folder: string, composer: string): Promise<void> {
  const file = (name: string): string => join(folder, name);
  const wrapper = `(function(exports,require,module,__filename,__dirname){"use strict";${moduleUrl}`;
  const define = { ...common.define, PADDOCK_SERVICE_BUILD: JSON.stringify(serviceBuild()) };
  const program = { define, banner: { js: wrapper }, footer: { js: '})' }, plugins: [composing(composer)] };
  await Promise.all([
    build({ ...common, entryPoints: ['src/main.ts'], outfile: file('paddock.cjs') }),
    build({ ...common, entryPoints: ['src/load-program.ts'], outfile: file('load-program.cjs') }),
    build({ ...common, entryPoints: ['src/program.ts'], outfile: file('program.cjs'), ...program }),
  ]);
  // The suite starts thousands of commands. A code cache, as in dist/, makes each about 25% faster.
  execFileSync(process.execPath, ['scripts/compile-program.mjs', file('load-program.cjs'), folder], { cwd: checkout });
}
