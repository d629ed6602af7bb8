// The converter of the packed and installed package, on several versions of Ruby.
import { execFileSync } from 'node:child_process';
import { existsSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, describe, expect, test } from 'vitest';
import { temporaryDirectory } from '../../fakes/temporary-directory.ts';
import { buildCommand } from '../../lab/build-command.ts';
import { program } from '../../lab/checkout.ts';
import { prepareCondaPackage } from '../../lab/packages/conda-package.ts';
import { commitWorkingTree } from '../../lab/releases/source-repository.ts';
import { cases, copyFixture, runPaddock } from './conversion.ts';

const prefix = temporaryDirectory('paddock-prefix-');
const installed = join(prefix, 'bin', 'paddock');
const references = temporaryDirectory('paddock-references-');

beforeAll(() => {
  buildCommand();
  const source = temporaryDirectory('paddock-source-');
  commitWorkingTree(source);
  const npm = (...args: string[]) =>
    execFileSync('npm', [...args, '--prefer-offline'], { cwd: source, stdio: 'pipe', timeout: 5 * 60_000 });
  npm('pack');
  const { version } = JSON.parse(readFileSync(join(source, 'package.json'), 'utf8')) as { version: string };
  npm('install', '-g', '--prefix', prefix, join(source, `paddock-${version}.tgz`));
  rmSync(source, { recursive: true });
});

describe.for([
  { ruby: "the system's Ruby", locate: () => '/usr/bin' },
  { ruby: 'Ruby 4.0', locate: () => prepareCondaPackage('ruby', '4.0') },
  // The version that macOS ships.
  { ruby: 'Ruby 2.6', locate: () => prepareCondaPackage('ruby', '2.6') },
])('the installed package on $ruby', ({ locate }) => {
  const convert = (directory: string, ...args: string[]) =>
    runPaddock(installed, directory, ['init', '--from', 'Vagrantfile', ...args], `${locate()}:${process.env.PATH}`);

  test('evaluates the Vagrantfile with that Ruby', () => {
    const directory = temporaryDirectory('paddock-vagrantfile-');
    const settings = 'config.vm.box = "debian/bookworm64"; config.vm.provision "shell", inline: "echo #{RUBY_VERSION}"';
    writeFileSync(join(directory, 'Vagrantfile'), `Vagrant.configure("2") { |config| ${settings} }\n`);
    expect(convert(directory)).toMatchObject({ status: 0 });
    const version = execFileSync(join(locate(), 'ruby'), ['-e', 'print RUBY_VERSION'], { encoding: 'utf8' });
    expect(readFileSync(join(directory, 'paddock.yml'), 'utf8')).toContain(`echo ${version}`);
  });

  test.for(cases)('converts $fixture for $provider as the checkout does', ({ fixture, provider }) => {
    const directory = copyFixture(fixture);
    expect(convert(directory, '--provider', provider)).toMatchObject({ status: 0 });
    const manifest = readFileSync(join(directory, 'paddock.yml'), 'utf8');
    expect(manifest).toBe(reference(fixture, provider));
  });

  // Each version of Ruby formats its errors and backtraces differently.
  test.for([
    { problem: 'a syntax error', line: 'config.vm.box = = 1' },
    { problem: 'an unknown name', line: 'config.vm.box = no_such_name' },
  ])('names the line of $problem, and writes nothing', ({ line }) => {
    const directory = temporaryDirectory('paddock-vagrantfile-');
    writeFileSync(join(directory, 'Vagrantfile'), `Vagrant.configure("2") do |config|\n\n  ${line}\nend\n`);
    const { status, output } = convert(directory);
    expect(output).toContain('Vagrantfile:3');
    expect(status).toBe(2);
    expect(existsSync(join(directory, 'paddock.yml'))).toBe(false);
  });
});

/** The manifest that the checkout writes. */
function reference(fixture: string, provider: string): string {
  const directory = join(references, `${fixture}-${provider}`);
  if (!existsSync(directory)) {
    renameSync(copyFixture(fixture), directory);
    runPaddock(program, directory, ['init', '--from', 'Vagrantfile', '--provider', provider]);
  }
  return readFileSync(join(directory, 'paddock.yml'), 'utf8');
}
