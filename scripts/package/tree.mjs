// Stages the directory tree that all formats share. The system packages install it in /usr.
import { readFileSync, statSync } from 'node:fs';
import { createRequire } from 'node:module';
import { basename, join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { build } from 'esbuild';
import { root } from '../lib/checkout.mjs';
import { runTool, writeFile } from './tools.mjs';

const completionFiles = {
  bash: 'share/bash-completion/completions/paddock',
  fish: 'share/fish/vendor_completions.d/paddock.fish',
  zsh: 'share/zsh/site-functions/_paddock',
};

export async function stageTree(tree, { runtime, work, metadata }) {
  const home = join(tree, 'lib', 'paddock');
  runTool([process.execPath, join(root, 'scripts', 'build.mjs'), '--if-stale']);
  copyNpmPackage(home);
  writeFile(join(home, 'runtime', 'node'), readFileSync(runtime.executable), 0o755);
  writeFile(join(home, 'runtime', 'LICENSE'), readFileSync(runtime.license));
  compileProgram(home, await bundle('src/load-program.ts', { work, metadata }));
  for (const program of Object.keys(metadata.bin)) writeLauncher(tree, program);
  for (const [shell, file] of Object.entries(completionFiles)) {
    writeFile(join(tree, file), runTool([join(tree, 'bin', 'paddock'), 'completion', shell]));
  }
  const renderer = await bundle('scripts/package/manual-page.ts', { work, metadata });
  const page = createRequire(import.meta.url)(renderer).manualPage({ ...metadata, date: new Date() });
  writeFile(join(tree, 'share/man/man1/paddock.1.gz'), gzipSync(page, { level: 9 }));
  for (const program of Object.keys(metadata.bin).filter((name) => name !== 'paddock')) {
    writeFile(join(tree, `share/man/man1/${program}.1.gz`), gzipSync('.so man1/paddock.1\n', { level: 9 }));
  }
}

export function writeLauncher(tree, program) {
  const template = readFileSync(join(root, 'scripts', 'package', 'launcher.sh'), 'utf8');
  writeFile(join(tree, 'bin', program), template.replaceAll('@PROGRAM@', program), 0o755);
}

function copyNpmPackage(home) {
  const listing = runTool(['npm', 'pack', '--dry-run', '--json', '--ignore-scripts'], { cwd: root });
  const [{ files }] = Object.values(JSON.parse(listing));
  for (const { path } of files) {
    const source = join(root, path);
    // As executables, the programs in dist/ would run with the Node.js on PATH.
    const isExecutable = (statSync(source).mode & 0o100) !== 0 && !path.startsWith('dist/');
    writeFile(join(home, path), readFileSync(source), isExecutable ? 0o755 : 0o644);
  }
}

/** Another Node.js may have built dist/, and a code cache fits only the one that wrote it. */
function compileProgram(home, loader) {
  const script = join(root, 'scripts', 'compile-program.mjs');
  const env = { ...process.env, NODE_OPTIONS: undefined };
  runTool([join(home, 'runtime', 'node'), script, loader, join(home, 'dist')], { env });
}

/** Node.js 20 cannot import TypeScript. Returns the path of a CommonJS bundle. */
async function bundle(entry, { work, metadata }) {
  const outfile = join(work, `${basename(entry, '.ts')}.cjs`);
  await build({
    entryPoints: [join(root, entry)],
    outfile,
    bundle: true,
    platform: 'node',
    // Some packages pass `import.meta.url` to `createRequire`, which also takes a path.
    define: { PADDOCK_VERSION: JSON.stringify(metadata.version), 'import.meta.url': '__filename' },
    logLevel: 'error',
  });
  return outfile;
}
