// Stages the directory tree that all formats share. The system packages install it in /usr.
import { readFileSync, statSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { build } from 'esbuild';
import { root } from '../lib/checkout.mjs';
import { runTool, writeFile } from './tools.mjs';

const completionFiles = {
  bash: 'share/bash-completion/completions/paddock',
  fish: 'share/fish/vendor_completions.d/paddock.fish',
  zsh: 'share/zsh/site-functions/_paddock',
};

export async function stageTree(tree, { runtime, metadata }) {
  const home = join(tree, 'lib', 'paddock');
  runTool([process.execPath, join(root, 'scripts', 'build.mjs'), '--if-stale']);
  copyNpmPackage(home);
  writeFile(join(home, 'runtime', 'node'), readFileSync(runtime.executable), 0o755);
  writeFile(join(home, 'runtime', 'LICENSE'), readFileSync(runtime.license));
  compileProgram(home);
  for (const program of Object.keys(metadata.bin)) writeLauncher(tree, program);
  for (const [shell, file] of Object.entries(completionFiles)) {
    writeFile(join(tree, file), runTool([join(tree, 'bin', 'paddock'), 'completion', shell]));
  }
  const page = await renderManualPage(metadata);
  writeFile(join(tree, 'share/man/man1/paddock.1.gz'), gzipSync(page, { level: 9 }));
  writeFile(join(tree, 'share/man/man1/paddock-inventory.1.gz'), gzipSync('.so man1/paddock.1\n', { level: 9 }));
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
function compileProgram(home) {
  const script = join(root, 'scripts', 'compile-program.mjs');
  const loader = join(root, '.cache', 'build', 'load-program.cjs');
  const env = { ...process.env, NODE_OPTIONS: undefined };
  runTool([join(home, 'runtime', 'node'), script, loader, join(home, 'dist')], { env });
}

/** The command table is TypeScript, which Node.js 20 cannot import. */
async function renderManualPage({ version, description }) {
  const outfile = join(root, '.cache', 'build', 'manual-page.cjs');
  await build({
    entryPoints: [join(root, 'scripts', 'package', 'manual-page.ts')],
    outfile,
    bundle: true,
    platform: 'node',
    define: { PADDOCK_VERSION: JSON.stringify(version) },
    logLevel: 'error',
  });
  return createRequire(import.meta.url)(outfile).manualPage({ version, description, date: new Date() });
}
