// npm's `prepare` hook: builds the command, also in the bare clone that `npm install -g <git URL>` makes.
import { execFileSync } from 'node:child_process';
import { existsSync, lstatSync, mkdirSync, realpathSync, unlinkSync } from 'node:fs';
import { join } from 'node:path';
import { root } from './lib/checkout.mjs';

const options = { cwd: root, stdio: ['ignore', 2, 2], timeout: 10 * 60_000 };

if (!existsSync(join(root, 'node_modules', 'esbuild'))) installBuildDependencies();
execFileSync(process.execPath, [join(root, 'scripts', 'build.mjs'), '--if-stale'], options);
// npm sets this variable only while it prepares a Git dependency, so `npm link` keeps its link.
if (process.env._PACOTE_NO_PREPARE_ !== undefined) removeLinkToClone();

/** The nested `npm install` that should do this inherits `--global`, and then installs no development dependencies. */
function installBuildDependencies() {
  const local = ['--global=false', '--location=project', `--prefix=${root}`];
  execFileSync('npm', ['ci', ...local, '--include=dev', '--ignore-scripts', '--no-dry-run'], options);
}

/**
 * The same nested install replaces the package's global directory with a link to the temporary clone. npm would unpack
 * the package through that link and then delete the clone, so this restores the empty directory.
 */
function removeLinkToClone() {
  const prefix = process.env.npm_config_global_prefix;
  if (prefix === undefined) return;
  const target = join(prefix, 'lib', 'node_modules', process.env.npm_package_name);
  if (!existsSync(target) || !lstatSync(target).isSymbolicLink()) return;
  if (realpathSync(target) !== realpathSync(root)) return;
  unlinkSync(target);
  mkdirSync(target);
}
