// Lets local-debian guests install packages in a network namespace that has no route to a mirror.
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { mkdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { buildSync } from 'esbuild';
import { checkout } from '../checkout.ts';
import { imageCache } from '../images/mini-image.ts';
import type { Lab } from '../open-lab.ts';
import { spawnCommand } from '../run-command.ts';
import { until } from '../until.ts';

/** The name does not resolve, so a guest can reach the repository only through the proxy. */
const repositoryHost = 'packages.test';
/** The benchmark bundles this module, which changes `import.meta.dirname`. */
const here = join(checkout, 'test', 'lab', 'packages');
const lifetimeMs = 2 * 60 * 60_000;

/** The contents of a `vm_user_data` file that makes the proxy's unsigned repository the only apt source. */
export const packageSourceUserData = `#cloud-config
write_files:
  - path: /etc/apt/test.list
    content: deb [trusted=yes] http://${repositoryHost}/ ./
  - path: /etc/apt/apt.conf.d/90test-source
    content: |
      Dir::Etc::SourceList "test.list";
      Dir::Etc::SourceParts "/dev/null";
`;

/**
 * Serves the packages and their dependencies from a proxy on the loopback interface of the lab's network. `url` is the
 * value for `vm_proxy`, and `served` lists the files that guests have fetched. Call `prepareDebianImage` first.
 */
export function startPackageProxy(lab: Pick<Lab, 'folder' | 'enterNetwork'>, packages: readonly string[]) {
  return startRepositoryProxy(lab, downloadPackages(packages));
}

/** The same for a directory with a flat repository. */
export async function startRepositoryProxy(lab: Pick<Lab, 'folder' | 'enterNetwork'>, repository: string) {
  const program = join(lab.folder, 'package-proxy.cjs');
  const entryPoints = [join(here, 'proxy.program.ts')];
  buildSync({ entryPoints, outfile: program, bundle: true, platform: 'node' });
  const [first, ...rest] = [...lab.enterNetwork, process.execPath, program, repositoryHost, repository];
  const proxy = spawnCommand([first, ...rest], { cwd: lab.folder, env: process.env, timeoutMs: lifetimeMs });
  const lines = () => proxy.stdout().split('\n').slice(0, -1);
  await until('the package proxy to listen', () => lines().length > 0);
  return {
    url: proxy.stdout().trim(),
    served: () => lines().slice(1),
    close: () => {
      proxy.child.kill();
    },
  };
}

/** The download is cached per image, because a newer image can conflict with older packages. */
export function downloadPackages(packages: readonly string[]): string {
  const record = readFileSync(join(imageCache, 'images', 'local-debian.amd64.json'), 'utf8');
  const { digest } = JSON.parse(record) as { digest: string };
  const key = createHash('sha256')
    .update([digest, ...packages].join(' '))
    .digest('hex');
  const repository = join(dirname(imageCache), 'packages', key.slice(0, 16));
  mkdirSync(dirname(repository), { recursive: true });
  const script = join(here, 'download.sh');
  execFileSync('flock', [`${repository}.lock`, 'sh', script, repository, ...packages], {
    stdio: 'inherit',
    timeout: 15 * 60_000,
  });
  return repository;
}
