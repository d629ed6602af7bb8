// A running Debian node for the tests that are not about a first boot. The first test boots it, and the others load it.
import { createHash } from 'node:crypto';
import { mkdirSync, readdirSync, readFileSync, rmSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { lock } from 'proper-lockfile';
import { checkout } from '../checkout.ts';
import { prepareDebianImage } from './debian-image.ts';
import { copyImages, imageCache } from './mini-image.ts';
import { type Lab, type LabOptions, openLab } from '../open-lab.ts';

const timeoutMs = 30 * 60_000;
const caches = join(dirname(imageCache), 'debian-template');

const node = {
  ansible_host: '10.10.10.10',
  vm_disks: [{ path: '/data', size: '1GiB', fs: 'ext4' }],
  vm_nics: [
    { network: 'red', address: '192.168.1.1/24' },
    { network: 'trunk', name: 'near' },
    { network: 'trunk', name: 'far' },
  ],
};

/** The manifest of the node `meta`, with further variables and hosts. */
export function debianManifest(vars = {}, hosts = {}): string {
  const machine = { vm_image: 'local-debian', vm_cpu: 1, vm_mem: '768MiB', vm_disk: '8GiB', vm_boot_timeout: '30m' };
  return `all:
  vars: ${JSON.stringify({ ...machine, ...vars })}
  hosts: ${JSON.stringify({ meta: node, ...hosts })}
`;
}

/** Opens an isolated lab in which `debianManifest()` is up. */
export async function openDebianLab(options: Pick<LabOptions, 'checkUnits'> = {}): Promise<Lab> {
  prepareDebianImage();
  const build = buildDigest();
  const cache = join(caches, build);
  mkdirSync(caches, { recursive: true });
  const unlock = await lock(caches, { stale: 120_000, retries: { retries: timeoutMs / 1000, factor: 1 } });
  const lab = openLab({ ...options, manifest: debianManifest(), cache, isolateNetwork: true }).with({ timeoutMs });
  try {
    for (const name of readdirSync(caches)) if (name !== build) rmSync(join(caches, name), { recursive: true });
    const isNew = mkdirSync(join(cache, 'images'), { recursive: true, mode: 0o700 }) !== undefined;
    if (isNew) copyImages(imageCache, cache, 'local-debian');
    const { result, saved, message } = (await lab.json('up --cache')).cache;
    if (result !== 'hit' && saved === null) throw new Error(message);
    return lab;
  } catch (error) {
    await lab.close(() => rmSync(cache, { recursive: true, force: true }));
    throw error;
  } finally {
    await unlock();
  }
}

/** A template fits every build of one version, and would hide an edit of the guest setup. */
function buildDigest(): string {
  const hash = createHash('sha256').update(readFileSync(join(checkout, 'dist', 'program.cjs')));
  for (const name of readdirSync(join(checkout, 'qemu'), { recursive: true, encoding: 'utf8' }).sort()) {
    const path = join(checkout, 'qemu', name);
    if (statSync(path, { throwIfNoEntry: false })?.isFile()) hash.update(readFileSync(path));
  }
  return hash.digest('hex').slice(0, 12);
}
