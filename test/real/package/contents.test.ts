// The files and metadata of the three formats. The packages are built under umask 077.
import { lstatSync, readdirSync, readFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { execa } from 'execa';
import { beforeAll, expect, test } from 'vitest';
import { commands } from '../../../src/cli/command-table.ts';
import { temporaryDirectory } from '../../fakes/temporary-directory.ts';
import { builtPackage, unpackPackage } from '../../lab/releases/built-package.ts';
import { checkout } from '../../lab/checkout.ts';

const formats = ['tar.gz', 'deb', 'rpm'] as const;
const { version } = JSON.parse(readFileSync(join(checkout, 'package.json'), 'utf8'));
let unpacked: ReturnType<typeof unpackPackage>;

beforeAll(() => {
  for (const format of formats) builtPackage(format);
  unpacked = unpackPackage();
}, 30 * 60_000);

test.for(formats)('the checksum of the .%s matches', async (format) => {
  const file = builtPackage(format);
  const { stdout } = await execa('sha256sum', ['--check', '--strict', 'SHA256SUMS'], { cwd: dirname(file) });
  expect(stdout).toBe(`${basename(file)}: OK`);
});

test('the archive holds the npm package and this Node.js with its license, readable by everyone', async () => {
  const { prefix, root, runtime } = unpacked;
  expect(readdirSync(join(prefix, 'bin'))).toEqual(['git-remote-paddock', 'paddock', 'paddock-inventory']);
  await execa('cmp', [process.execPath, runtime]);
  expect(readFileSync(join(root, 'runtime', 'LICENSE'), 'utf8')).toMatch(/^Node\.js is licensed/u);
  for (const part of ['qemu', 'ansible', 'vagrant', 'schemas', 'docs']) {
    expect(listing(join(root, part))).toEqual(listing(join(checkout, part), normalMode));
  }
  expect(new Set(listing(prefix).map((line) => line.slice(0, 3)))).toEqual(new Set(['644', '755']));
});

test('man shows every command and option, without a warning', async () => {
  const env = { MANPATH: join(unpacked.prefix, 'share', 'man'), MANWIDTH: '200', LC_ALL: 'C.UTF-8' };
  for (const page of ['git-remote-paddock', 'paddock', 'paddock-inventory']) {
    const { stdout, stderr } = await execa('man', ['--warnings', page], { env });
    expect(stderr).toBe('');
    const texts = commands.flatMap(({ name, options, examples }) => [
      `paddock ${name}`,
      ...options.map(({ flags }) => flags),
      ...examples,
    ]);
    expect(texts.filter((text) => !stdout.includes(text))).toEqual([]);
  }
});

test('the .deb has the tree of the archive, owned by root, and no maintainer script', async () => {
  const [deb, directory] = [builtPackage('deb'), temporaryDirectory('paddock-deb-')];
  await execa('dpkg-deb', ['--raw-extract', deb, directory]);
  expect(readdirSync(join(directory, 'DEBIAN'))).toEqual(['control', 'md5sums']);
  const tree = listing(unpacked.prefix).map((line) => line.replace('site-functions', 'vendor-completions'));
  expect(listing(join(directory, 'usr')).filter((line) => !line.includes(' share/doc'))).toEqual(tree);
  const { stdout } = await execa('dpkg-deb', ['--contents', deb], { lines: true });
  expect(new Set(stdout.map((line) => line.split(' ')[1]))).toEqual(new Set(['root/root']));
});

test('lintian reports errors only for the runtime', { timeout: 30 * 60_000 }, async () => {
  const { stdout } = await execa('lintian', ['--allow-root', '--fail-on', 'none', builtPackage('deb')], {
    lines: true,
  });
  const errors = stdout.filter((line) => line.startsWith('E:'));
  expect(errors.filter((line) => !line.endsWith('[usr/lib/paddock/runtime/node]'))).toEqual([]);
  expect(errors.join('\n')).toContain('embedded-library');
});

test('rpm installs the .rpm into an empty root, and erases it', { tags: ['root'] }, async () => {
  const root = temporaryDirectory('paddock-rpm-');
  const rpm = async (...args: string[]) => (await execa('rpm', ['--root', root, '--dbpath', '/db', ...args])).stdout;
  await rpm('--install', '--nodeps', builtPackage('rpm'));
  expect(listing(join(root, 'usr'))).toEqual(listing(unpacked.prefix));
  expect((await execa(join(root, 'usr/bin/paddock'), ['version'])).stdout).toBe(version);
  expect(await rpm('--query', '--scripts', '--triggers', 'paddock')).toBe('');
  const requirements = (await rpm('--query', '--requires', 'paddock')).split('\n');
  expect(requirements).toContainEqual(expect.stringMatching(/^libc\.so\.6\(GLIBC_/u));
  const packages = requirements.filter((line) => !line.includes('('));
  expect(packages).toEqual(['/bin/sh', 'edk2-ovmf', 'openssh-clients', 'qemu-img', 'qemu-kvm-core']);
  await rpm('--erase', 'paddock');
  expect((await execa('find', [join(root, 'usr'), '-path', '*/usr/*paddock*'])).stdout).toBe('');
});

function normalMode(mode: number) {
  return mode & 0o100 ? 0o755 : 0o644;
}

/** Returns "MODE PATH" for everything below the directory. */
function listing(directory: string, mapMode = (mode: number) => mode & 0o7777) {
  const paths = readdirSync(directory, { recursive: true, encoding: 'utf8' }).sort();
  return paths.map((path) => `${mapMode(lstatSync(join(directory, path)).mode).toString(8)} ${path}`);
}
