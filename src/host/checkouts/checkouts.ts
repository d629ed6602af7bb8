// Implements the Checkouts port.
import { existsSync } from 'node:fs';
import { mkdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { createGzip } from 'node:zlib';
import type { Checkout } from '../../core/checkouts/model.ts';
import { fail, failure, ok, type Result } from '../../core/errors/result.ts';
import { describePathError } from '../../core/spec/host-tools.ts';
import { labDirectories } from '../../core/state/paths.ts';
import type { Checkouts } from '../../ports/checkouts.ts';
import type { Processes } from '../../ports/host.ts';
import type { Layout } from '../../ports/state.ts';
import { errorCode } from '../files/fs.ts';
import { manifestNames } from '../files/inputs.ts';
import { gitDirectoryOf, hasGit } from '../git/pointers.ts';
import { readCheckoutSettings } from '../git/settings.ts';
import { inEqualChunks } from '../provision/tree-archive.ts';
import { labFile } from '../state/lab-file.ts';
import { checkoutScratch, newScratchPath, removeLeftovers } from '../system/scratch-directory.ts';
import { archiveCheckout } from './archive.ts';
import { findSkippedHooks } from './hooks.ts';
import { findRepositories, type GitHost, UnusableCheckout } from './repository.ts';
import { findUnfetched } from './unfetched.ts';

const inheritedManifests = labFile(`${labDirectories.access}/source-manifests`);

export function createCheckouts(caller: Omit<GitHost, 'excluded'>, layout: Layout, processes: Processes): Checkouts {
  const host = { ...caller, excluded: [layout.home, layout.cache] };
  const location = checkoutScratch(layout.cache, processes);
  return {
    check: (checkout) => check(host, checkout),
    async *pack(checkout, { manifests = [], onSkippedHooks = () => undefined } = {}) {
      const inherited = await inheritedManifests.read(layout.home);
      if (!inherited.ok) {
        yield inherited;
        return;
      }
      const omitted = [...manifests, ...(inherited.value?.match(/[^\0]+/gu) ?? [])];
      const scratch = newScratchPath(location);
      let packing = Promise.resolve();
      try {
        await mkdir(scratch, { recursive: true, mode: 0o700 });
        await removeLeftovers(location);
        const reader = { ...host, excluded: [...host.excluded, ...manifestFiles(checkout, omitted)] };
        const source = { host, findRepositories: () => findRepositories(reader, checkout), onSkippedHooks };
        const archive = inEqualChunks(archiveCheckout(source, scratch));
        // A guest decompresses faster than it decrypts. An error of the archive also ends the compressed stream.
        const compressed = createGzip({ level: 1, chunkSize: 2 ** 18 });
        packing = pipeline(archive, compressed).catch(() => undefined);
        for await (const chunk of inEqualChunks(compressed)) yield ok(chunk);
      } catch (error) {
        yield toFailure(error);
      } finally {
        await packing;
        await rm(scratch, { recursive: true, force: true });
      }
    },
    omitManifests: (paths) => inheritedManifests.write(layout.home, paths.join('\0')),
    removeLeftovers: () => removeLeftovers(location).catch(() => undefined),
    readSettings(checkout) {
      const gitDirectory = gitDirectoryOf(checkout.host);
      return Promise.resolve(hasGit(checkout.host) ? readCheckoutSettings(checkout, gitDirectory, host.env) : []);
    },
    findUnfetched: (surveyed) => findUnfetched(host, layout, surveyed),
    async sendOnce(name, stamp, send) {
      const file = labFile(`${labDirectories.access}/${name}.git-settings`);
      const sent = await file.read(layout.home);
      if (!sent.ok || sent.value !== stamp) await file.write(layout.home, (await send()).ok ? stamp : '');
    },
  };
}

export async function check(host: GitHost, checkout: Checkout): ReturnType<Checkouts['check']> {
  try {
    return ok({ skippedHooks: findSkippedHooks(await findRepositories(host, checkout), host.env) });
  } catch (error) {
    return toFailure(error);
  }
}

/** The given manifests, and the manifest that a command in the top directory finds. */
function manifestFiles({ host }: Checkout, manifests: readonly string[]): readonly string[] {
  const found = manifestNames.map((name) => join(host, name)).find((path) => existsSync(path)) ?? [];
  return manifests.concat(found);
}

function toFailure(error: unknown): Result<never> {
  if (!(error instanceof Error && ('path' in error || 'code' in error))) throw error;
  const problem = error instanceof UnusableCheckout ? error.message : describePathError(errorCode(error));
  return fail(failure('checkout_unusable', { path: 'path' in error ? String(error.path) : 'a file', problem }));
}
