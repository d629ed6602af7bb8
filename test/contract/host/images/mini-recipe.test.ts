// The mini recipe against stand-ins for the package layouts of releases other than the host's.
import { execFileSync, spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, it } from 'vitest';
import { checkout } from '../../../lab/checkout.ts';
import { temporaryDirectory } from '../../../fakes/temporary-directory.ts';

/** Runs a script with the recipe's functions, in a work directory that contains `files`. */
function runInRecipe(script, files = []) {
  const work = temporaryDirectory('paddock-recipe-');
  for (const file of files) {
    mkdirSync(dirname(join(work, file)), { recursive: true });
    writeFileSync(join(work, file), '');
  }
  const prelude = `set -eu; work=. arch=amd64 console=ttyS0; boots_with_bios() { true; }
    for part in packages root boot; do . "$0/$part.sh"; done`;
  const args = ['-c', `${prelude}\n${script}`, join(checkout, 'qemu/images/mini/lib')];
  return execFileSync('sh', args, { cwd: work, encoding: 'utf8' }).trim();
}

it.each([
  ['Debian', ['x/root/usr/bin/sudo'], './x/root/usr/bin/sudo'],
  ['Ubuntu 25.10', ['x/root/usr/bin/sudo.ws', 'x/root/usr/sbin/visudo.ws'], './x/root/usr/bin/sudo.ws'],
  ['no release', ['x/root/usr/sbin/visudo'], 'missing'],
])('finds sudo as %s packages it', (_, files, expected) => {
  expect(runInRecipe('find_program sudo || echo missing', files)).toBe(expected);
});

it.each([
  ['Debian 12', 'kmod linux-base', 'linux-image-7'],
  ['Ubuntu', 'linux-base linux-modules-7', 'linux-image-7 linux-modules-7'],
  ['Debian 14', 'linux-base-7 linux-binary-7 linux-modules-7', 'linux-image-7 linux-binary-7 linux-modules-7'],
])('selects the kernel packages of %s', (_, dependencies, expected) => {
  const script = `library_closure() { :; }
    list_dependencies() {
      case $1 in linux-image-cloud-amd64) echo linux-image-7 ;; linux-image-7) printf '%s\\n' ${dependencies} ;; esac
    }
    resolve_packages; echo "$kernel_packages"`;
  expect(runInRecipe(script)).toBe(expected);
});

it.each(['x/kernel/boot/vmlinuz-7', 'modules/vmlinuz'])('finds the kernel at %s', (kernel) => {
  const files = [kernel, 'x/kernel/usr/share/doc/copyright', 'modules/modules.order'];
  expect(runInRecipe('tree=./modules; find_kernel', files)).toBe(`./${kernel}`);
});

it.each(['SHA256', 'SHA512'])('the mini recipe recognizes a cached file by its %s', (algorithm) => {
  const script = join(checkout, 'qemu/images/mini/lib/packages.sh');
  const status = (bytes) => {
    const checksum = `${algorithm}:${createHash(algorithm).update(bytes).digest('hex')}`;
    return spawnSync('sh', ['-c', '. "$0"; has_checksum "$0" "$1"', script, checksum]).status;
  };
  expect([status(readFileSync(script)), status('other')]).toEqual([0, 1]);
});
