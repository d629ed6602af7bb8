import { spawnSync } from 'node:child_process';
import { cpSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryDirectory } from '../../fakes/temporary-directory.ts';
import { checkout } from '../../lab/checkout.ts';
import type { Provider } from './vagrant-view.ts';

const fixtures = join(checkout, 'test/real/vagrant/fixtures');

/** Every fixture with VirtualBox, and one with libvirt as well. */
export const cases: readonly { readonly fixture: string; readonly provider: Provider }[] = [
  ...readdirSync(fixtures).map((fixture) => ({ fixture, provider: 'virtualbox' as const })),
  { fixture: 'providers', provider: 'libvirt' },
];

/** Returns the directory of a temporary copy. */
export function copyFixture(fixture: string): string {
  const directory = join(temporaryDirectory('paddock-vagrantfile-'), fixture);
  cpSync(join(fixtures, fixture), directory, { recursive: true });
  return directory;
}

/** Runs the `paddock` at `program` in `directory`, with a home and a cache of its own. */
export function runPaddock(program: string, directory: string, args: readonly string[], path = process.env.PATH) {
  const home = temporaryDirectory('paddock-home-');
  const env = { ...process.env, PATH: path, HOME: home, PADDOCK_HOME: home, PADDOCK_CACHE: join(home, 'cache') };
  const options = { cwd: directory, env, encoding: 'utf8', timeout: 120_000 } as const;
  const { status, stdout, stderr } = spawnSync(process.execPath, [program, ...args], options);
  return { status, output: stdout + stderr };
}
