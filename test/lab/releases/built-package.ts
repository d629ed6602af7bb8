// The output of `npm run package`, built once for each state of the working tree.
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, readdirSync, readFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { temporaryDirectory } from '../../fakes/temporary-directory.ts';
import { checkout } from '../checkout.ts';

type Format = 'tar.gz' | 'deb' | 'rpm';

/** Unpacks the archive into `directory`. `prefix` is its top directory, and `root` holds package.json. */
export function unpackPackage(directory = temporaryDirectory('paddock-package-')) {
  const archive = builtPackage('tar.gz');
  mkdirSync(directory, { recursive: true });
  execFileSync('tar', ['-xpzf', archive, '-C', directory], { timeout: 5 * 60_000 });
  const prefix = join(directory, basename(archive, '.tar.gz'));
  const root = join(prefix, 'lib', 'paddock');
  return { prefix, root, paddock: join(prefix, 'bin', 'paddock'), runtime: join(root, 'runtime', 'node') };
}

/** Returns the path of the package file. Its directory also holds SHA256SUMS. */
export function builtPackage(format: Format): string {
  const output = join(checkout, '.cache', 'package', format);
  mkdirSync(output, { recursive: true });
  // The strict umask must not reach the packages.
  const script = `[ ! -e "$1/$2" ] || exit 0
    rm -f "$1"/* && umask 077 && "$0" scripts/package.mjs --format "$3" --output "$1" && touch "$1/$2"`;
  execFileSync('flock', [output, 'sh', '-c', script, process.execPath, output, sourceDigest(), format], {
    cwd: checkout,
    stdio: 'pipe',
    timeout: 20 * 60_000,
  });
  return join(output, readdirSync(output).find((name) => name.endsWith(`.${format}`))!);
}

function sourceDigest(): string {
  const args = ['ls-files', '-z', '--cached', '--others', '--exclude-standard', ':!test', ':!bench', ':!.github'];
  const hash = createHash('sha256').update(process.version);
  for (const path of execFileSync('git', args, { cwd: checkout, encoding: 'utf8' }).split('\0').filter(Boolean)) {
    if (existsSync(join(checkout, path))) hash.update(`${path}\0`).update(readFileSync(join(checkout, path)));
  }
  return hash.digest('hex');
}
