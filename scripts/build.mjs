// Builds dist/: a launcher for each executable (such as paddock.cjs), the minified bundle (program.cjs), its V8 code cache
// (program.cache), the lab's service (service.cjs) with its thread (watcher.cjs), the library (library.cjs) with its
// declarations and its worker (worker.cjs), the worker for servers (remote-worker.cjs), and the lazily loaded chunks for
// the live view, the HTTP client and transliteration.
// THIRD-PARTY-NOTICES.txt covers the bundled packages.
import { execFileSync } from 'node:child_process';
import { existsSync, readFileSync, readdirSync, rmSync, statSync, symlinkSync } from 'node:fs';
import { chmod, writeFile } from 'node:fs/promises';
import { basename, join, dirname } from 'node:path';
import { root } from './lib/checkout.mjs';
import { renderNotices } from './lib/notices.mjs';
import { bundleService } from './lib/service-bundles.mjs';

const chunks = [
  { entry: 'src/ui/tui/live-view.tsx', file: 'tui.mjs', name: 'openLiveView' },
  { entry: 'src/host/images/undici.ts', file: 'http.mjs', name: 'createDispatcher' },
  { entry: 'src/host/system/transliterate.ts', file: 'ascii.mjs', name: 'transliterate' },
];
const executables = [
  { entry: 'src/main.ts', name: 'paddock' },
  { entry: 'src/inventory.ts', name: 'paddock-inventory' },
  { entry: 'src/git-remote.ts', name: 'git-remote-paddock' },
];
const notices = 'THIRD-PARTY-NOTICES.txt';
const outputs = [
  ...executables.map(({ name }) => `${name}.cjs`),
  'program.cjs',
  'program.cache',
  'service.cjs',
  'watcher.cjs',
  'library.cjs',
  'library.d.cts',
  'worker.cjs',
  'remote-worker.cjs',
  ...chunks.map(({ file }) => file),
  notices,
];

/** Newest modification time below the given paths. */
function newest(paths) {
  let latest = 0;
  for (const path of paths) {
    const facts = statSync(path);
    latest = Math.max(latest, facts.mtimeMs);
    if (facts.isDirectory()) latest = Math.max(latest, newest(readdirSync(path).map((name) => join(path, name))));
  }
  return latest;
}

function isFresh() {
  try {
    const built = Math.min(...outputs.map((name) => statSync(join(root, 'dist', name)).mtimeMs));
    const sources = [
      'src',
      'scripts/build.mjs',
      'scripts/compile-program.mjs',
      'scripts/lib/notices.mjs',
      'scripts/lib/service-bundles.mjs',
      'package.json',
    ];
    return built > newest(sources.map((path) => join(root, path)));
  } catch {
    return false;
  }
}

/** npm links only the executables of dependencies. Without this link, `npx paddock` would query the registry. */
function linkForNpx() {
  const bins = join(root, 'node_modules', '.bin');
  if (!existsSync(bins)) return;
  for (const { name } of executables) {
    rmSync(join(bins, name), { force: true });
    symlinkSync(`../../dist/${name}.cjs`, join(bins, name));
  }
}

async function build() {
  const { build: bundle } = await import('esbuild');
  const { version } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'));
  const common = {
    absWorkingDir: root,
    bundle: true,
    minify: true,
    platform: 'node',
    target: 'node20.19',
    define: {
      PADDOCK_VERSION: JSON.stringify(version),
      'process.env.NODE_ENV': '"production"',
      'process.env.DEV': '"false"',
    },
    legalComments: 'none',
    metafile: true,
    logLevel: 'warning',
  };
  // Replaces each chunk's module with an async function that loads the chunk when it is called.
  const lazyChunks = {
    name: 'lazy-chunks',
    setup(plan) {
      for (const { entry, file, name } of chunks) {
        plan.onResolve({ filter: new RegExp(`/${basename(entry)}$`) }, ({ path }) => ({ path, namespace: file }));
        const contents = `export const ${name} = async (...args) => (await importBeside('${file}')).${name}(...args)`;
        plan.onLoad({ filter: /.*/, namespace: file }, () => ({ contents }));
      }
    },
  };
  // Ink imports the React developer tools without ever using them in production.
  const noDevtools = {
    name: 'no-devtools',
    setup(plan) {
      plan.onResolve({ filter: /^react-devtools-core$/ }, (found) => ({ path: found.path, namespace: 'stub' }));
      plan.onLoad({ filter: /.*/, namespace: 'stub' }, () => ({ contents: 'export default {}', loader: 'js' }));
    },
  };
  // Commander imports child_process for external subcommands. Paddock has none, and the import slows startup.
  const noSubprograms = {
    name: 'no-subprograms',
    setup(plan) {
      plan.onResolve({ filter: /^node:child_process$/ }, (found) =>
        found.importer.includes('/commander/') ? { path: found.path, namespace: 'stub' } : undefined,
      );
      plan.onLoad({ filter: /.*/, namespace: 'stub' }, () => ({ contents: 'module.exports = {}', loader: 'js' }));
    },
  };
  // These modules are slow to load and `plan` never calls them, so the source loads them on the first call.
  const lazyExports = {
    'node:child_process': ['spawn', 'spawnSync'],
    'node:dgram': ['createSocket'],
    'node:net': ['connect', 'createServer'],
    'node:v8': ['setFlagsFromString'],
    'node:zlib': ['createGunzip', 'createGzip'],
  };
  const lazyBuiltins = {
    name: 'lazy-builtins',
    setup(plan) {
      plan.onResolve({ filter: /^node:/ }, ({ path, importer }) =>
        path in lazyExports && importer.startsWith(join(root, 'src')) ? { path, namespace: 'lazyExports' } : undefined,
      );
      plan.onLoad({ filter: /.*/, namespace: 'lazyExports' }, ({ path }) => ({
        contents: lazyExports[path]
          .map((name) => `export const ${name} = (...args) => require('${path}').${name}(...args);`)
          .join('\n'),
      }));
    },
  };
  // These packages too are loaded on the first call, which `status` and `exec` seldom make.
  const packageStubs = {
    picomatch: "export default (...args) => require('picomatch')(...args)",
    'string-width': "export default (...args) => require('string-width').default(...args)",
    tinyglobby: "export const glob = (...args) => require('tinyglobby').glob(...args)",
  };
  const lazyPackages = {
    name: 'lazy-packages',
    setup(plan) {
      plan.onResolve({ filter: /^[\w-]+$/ }, ({ path, importer }) =>
        path in packageStubs && importer.startsWith(join(root, 'src'))
          ? { path, namespace: 'lazyPackages' }
          : undefined,
      );
      plan.onLoad({ filter: /.*/, namespace: 'lazyPackages' }, ({ path }) => ({
        contents: packageStubs[path],
        resolveDir: root,
      }));
    },
  };
  // CommonJS, because node starts it measurably faster than an ES module of the same size.
  const commonjs = { ...common, format: 'cjs' };
  // An old Node.js must be able to parse an entry point, which then explains that the version is too old.
  const entryPoint = { ...commonjs, target: 'node10', supported: { 'dynamic-import': true } };
  const service = await bundleService(commonjs);
  const define = {
    ...common.define,
    PADDOCK_SERVICE_BUILD: JSON.stringify(service.hash),
    'import.meta.url': '__moduleUrl',
    'import.meta.dirname': '__dirname',
  };
  const moduleUrl = "var __moduleUrl='file://'+__filename.split('/').map(encodeURIComponent).join('/');";
  rmSync(join(root, 'dist'), { recursive: true, force: true });
  const loader = join(root, '.cache', 'build', 'load-program.cjs');
  const bundles = await Promise.all([
    ...executables.map(({ entry, name }) =>
      bundle({
        ...entryPoint,
        entryPoints: [entry],
        outfile: `dist/${name}.cjs`,
        define,
        // Without `--`, Node.js takes an --env-file among the program's arguments for its own. BusyBox has no `env -S`, so
        // a shell adds it. For Node.js, the second line is a string and a comment. publint accepts only `env` here.
        banner: { js: `#!/usr/bin/env /bin/sh\n':' //; exec node -- "$0" "$@"` },
      }),
    ),
    // One CommonJS file serves both `import` and `require`, so there is only one PaddockError class.
    bundle({
      ...entryPoint,
      entryPoints: ['src/library/open-lab.ts'],
      outfile: 'dist/library.cjs',
      define,
      minify: false,
    }),
    bundle({ ...entryPoint, entryPoints: ['src/worker.ts'], outfile: 'dist/worker.cjs', define }),
    bundle({ ...entryPoint, entryPoints: ['src/remote-worker.ts'], outfile: 'dist/remote-worker.cjs', define }),
    bundle({ ...commonjs, entryPoints: ['src/load-program.ts'], outfile: loader, define }),
    bundle({
      ...commonjs,
      entryPoints: ['src/program.ts'],
      outfile: 'dist/program.cjs',
      define,
      // load-program.ts loads this file itself, so the file must include the CommonJS wrapper. The source is in strict
      // mode, and the directive counts only as the first statement.
      banner: { js: `(function(exports,require,module,__filename,__dirname,importBeside){"use strict";${moduleUrl}` },
      footer: { js: '})' },
      charset: 'ascii',
      plugins: [lazyChunks, lazyBuiltins, lazyPackages, noSubprograms],
    }),
    ...chunks.map(({ entry, file }) =>
      bundle({
        ...common,
        format: 'esm',
        entryPoints: [entry],
        outfile: `dist/${file}`,
        // Bundled CommonJS packages call `require`, which an ES module does not define.
        banner: { js: "import{createRequire as __cr}from'node:module';const require=__cr(import.meta.url);" },
        plugins: [noDevtools],
      }),
    ),
  ]);
  for (const [name, text] of Object.entries(service.files)) await writeFile(join(root, 'dist', name), text);
  const metafiles = [...bundles, ...service.bundles].map(({ metafile }) => metafile);
  await writeFile(join(dirname(loader), 'metafiles.json'), JSON.stringify(metafiles));
  await writeFile(join(root, 'dist', notices), renderNotices(root, metafiles));
  const declarations = ['public-api.ts', 'generated-types.ts'].map((name) =>
    readFileSync(join(root, 'src', 'library', name), 'utf8'),
  );
  await writeFile(join(root, 'dist', 'library.d.cts'), declarations.join('\n').replace(/^import .*\n/mu, ''));
  for (const { name } of executables) await chmod(join(root, 'dist', `${name}.cjs`), 0o755);
  compile(loader);
  linkForNpx();
}

/** Runs in a separate process so that the build does not affect the code cache. */
function compile(loader) {
  const env = { ...process.env };
  // V8 accepts a code cache only under the flags that it was created with.
  delete env.NODE_OPTIONS;
  const words = [join(root, 'scripts', 'compile-program.mjs'), loader, join(root, 'dist')];
  execFileSync(process.execPath, words, { env, stdio: ['ignore', 'ignore', 'inherit'], timeout: 60_000 });
}

if (process.argv.includes('--if-stale') && isFresh()) {
  process.stdout.write('dist is up to date\n');
} else {
  await build();
  process.stdout.write(`built dist/${outputs.join(', dist/')}\n`);
}
