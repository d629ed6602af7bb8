// Usage: package.mjs [--format tar.gz,deb,rpm] [--output DIRECTORY]
// Packages Paddock for this platform, together with the Node.js that runs this script.
import { createHash } from 'node:crypto';
import { copyFileSync, mkdirSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join, relative, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { root } from './lib/checkout.mjs';
import { archive } from './package/archive.mjs';
import { deb } from './package/deb.mjs';
import { rpm } from './package/rpm.mjs';
import { endOfLifeWarning, findRuntime } from './package/runtime.mjs';
import { isInstalled, PackagingError } from './package/tools.mjs';
import { stageTree } from './package/tree.mjs';

/** Each format has the `tools` that it needs, by package name, and a `build` that returns the path of its file. */
const formats = process.platform === 'linux' ? { 'tar.gz': archive, deb, rpm } : { 'tar.gz': archive };

try {
  await main();
} catch (error) {
  if (!(error instanceof PackagingError) && !error.code?.startsWith('ERR_PARSE_ARGS')) throw error;
  process.stderr.write(`error: ${error.message}\n`);
  process.exitCode = 1;
}

async function main() {
  const { values } = parseArgs({ options: { format: { type: 'string' }, output: { type: 'string' } } });
  const selected = [...new Set(values.format?.split(',') ?? Object.keys(formats))].map(selectFormat);
  const runtime = findRuntime(process);
  const output = resolve(values.output ?? join(root, 'release'));
  const metadata = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'));

  // The packages get the modes of the staged files.
  process.umask(0o022);
  mkdirSync(output, { recursive: true });
  const work = mkdtempSync(join(tmpdir(), 'paddock-package-'));
  try {
    const tree = join(work, 'tree');
    await stageTree(tree, { runtime, work, metadata });
    const files = [];
    for (const format of selected) files.push(await format.build({ tree, work, metadata }));
    publish(files, output);
    const warning = endOfLifeWarning(process.versions.node, new Date());
    if (warning !== null) process.stderr.write(`warning: ${warning}\n`);
  } finally {
    rmSync(work, { recursive: true, force: true });
  }
}

function selectFormat(name) {
  if (!Object.hasOwn(formats, name)) {
    throw new PackagingError(`unknown format "${name}"; this platform has ${Object.keys(formats).join(', ')}`);
  }
  for (const [tool, packageName] of Object.entries(formats[name].tools)) {
    if (isInstalled(tool)) continue;
    throw new PackagingError(
      `the .${name} needs ${tool}; install ${packageName}, or select other formats with: npm run package -- --format tar.gz`,
    );
  }
  return formats[name];
}

function publish(files, output) {
  const checksums = [];
  for (const file of files) {
    const target = join(output, basename(file));
    copyFileSync(file, target);
    checksums.push(`${createHash('sha256').update(readFileSync(target)).digest('hex')}  ${basename(file)}\n`);
    process.stdout.write(`${relative('.', target)} (${(statSync(target).size / 2 ** 20).toFixed(1)} MiB)\n`);
  }
  writeFileSync(join(output, 'SHA256SUMS'), checksums.join(''));
}
