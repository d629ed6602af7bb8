// Builds the manifest of `init dev`, which `up` also offers to write.
import { basename, dirname, join, relative } from 'node:path';
import { isBelow } from '../../core/base/paths.ts';
import { compareText, oneLine } from '../../core/base/text.ts';
import { ok, type Result, usageError } from '../../core/errors/result.ts';
import { findCatalogImage } from '../../core/image/catalog.ts';
import { miniImage, projectManifest } from '../../core/manifest/presets.ts';
import {
  databaseDirectory,
  dockerStep,
  type FoundDirectory,
  toolDirectories,
} from '../../core/manifest/project-tools.ts';
import { choosePackages, toolchainFiles } from '../../core/manifest/toolchains.ts';
import { variables } from '../../core/manifest/variables.ts';
import { describeOldGit, imageWithNewGit, suggestNewGit } from '../../core/shares/git-formats.ts';
import {
  checkCheckout,
  directories,
  findDependencyDirectories,
  findProjectFiles,
  findTrackedFiles,
  inspectShare,
  listDirectory,
  readProjectFiles,
} from '../../lab/compose.ts';
import type { OperationContext } from '../../lab/context.ts';
import { downloadedImage } from '../../lab/default-image.ts';
import { findCheckout, noServer, requestedServer } from '../../lab/selection/selection.ts';
import { defaultFile, type InitRequest, type NewManifest } from './new-manifest.ts';
import { projectImage, readSettings } from './settings.ts';

export interface DevSource {
  readonly kind: 'dev';
  readonly notes: readonly string[];
}

/** The choices that `init dev` would make without options. */
interface DevDefaults {
  /** Relative to the working directory. */
  readonly file: string;
  readonly image: string;
  /** The directory that the node shares or copies. */
  readonly checkout: string | null;
  readonly isForServer: boolean;
}

/** Leaves room below the limit of a share for the user's own entries. */
const maxGuestDirs = 32;

const checkoutRule = 'a Git checkout that does not hold your home directory';
const noCheckoutNote = `note: the node shares no directory. That needs ${checkoutRule}`;
const serverNote =
  'note: the node shares no directory, because it runs on a server. For a copy of this checkout, delete the manifest and run init dev again with --private';

export async function manifestOfProject(
  request: InitRequest,
  context: OperationContext,
  path: string,
): Promise<Result<NewManifest<DevSource>>> {
  const isPrivate = request.private;
  const checkout = await devCheckout(context);
  if (isPrivate && checkout === null) return usageError(`--private copies a checkout, so run it in ${checkoutRule}`);
  if (isPrivate && checkout !== null) {
    const copyable = await checkCheckout(context, { host: checkout, guest: checkout });
    if (!copyable.ok) return copyable;
  }
  const shared = isPrivate || isForServer(context) ? null : checkout;
  const source = isPrivate ? checkout : shared;
  const extensions = shared === null ? [] : (await inspectShare(shared, [])).gitExtensions;
  const needsNewGit = describeOldGit(imageWithNewGit, extensions) ? null : describeOldGit(downloadedImage, extensions);
  const chooseImage = () => projectImage(context, needsNewGit === null ? downloadedImage : imageWithNewGit);
  // A team commits the manifest, so nothing in it depends on this host or its user.
  const settings = await readSettings(request, context, chooseImage, { memoryBytes: variables.vm_mem.default });
  if (!settings.ok) return settings;
  const sharedDirectory = source === null ? null : relative(directories.realPath(dirname(path)), source) || '.';
  const names = [...toolDirectories.flatMap(({ files }) => files), ...toolchainFiles];
  const projectFiles = source === null ? [] : findProjectFiles(source, names);
  const found = source === null ? [] : await findDependencyDirectories(source, projectFiles);
  const usable = shared === null ? [] : usableGuestDirs(shared, found);
  const guestDirs = usable.slice(0, maxGuestDirs).sort(compareText);
  const { image } = settings.value;
  const { packages, notes } =
    image === miniImage ? { packages: [], notes: [] } : choosePackages(imageFamily(image), projectFiles);
  const steps = [...new Set(found.flatMap(({ step }) => step ?? []))].filter(
    (step) => !(isPrivate && step.isForMountPoint),
  );
  if (packages.includes('docker.io')) steps.push(dockerStep);
  if (source === null) notes.push(checkout === null ? noCheckoutNote : serverNote);
  for (const entry of guestDirs.filter((each) => basename(each) === databaseDirectory))
    if (listDirectory(join(shared ?? '', entry)).some(({ name }) => name.includes('.sqlite')))
      notes.push(`note: the node gets its own, empty ${oneLine(entry)}. Create its database with bin/rails db:prepare`);
  const verb = isPrivate ? 'copies' : 'shares';
  if (source !== null && source !== findCheckout(context))
    notes.push(`note: this is a submodule, so the node ${verb} its superproject ${oneLine(source)}, which Git needs`);
  if (usable.length > guestDirs.length)
    notes.push(
      `note: guest_dirs lists ${guestDirs.length} of ${usable.length} dependency directories. Add the others that you use`,
    );
  const oldGit = describeOldGit(image, extensions);
  if (oldGit !== null) notes.push(`note: Git will fail in the node, because ${oldGit}. ${suggestNewGit(extensions)}`);
  else if (needsNewGit !== null && image === imageWithNewGit)
    notes.push(`note: the image is ${imageWithNewGit}, because ${needsNewGit}`);
  return ok({
    text: projectManifest({ ...settings.value, sharedDirectory, isPrivate, guestDirs, packages, steps }),
    source: { kind: 'dev', notes },
  });
}

export async function findDefaults(context: OperationContext): Promise<Result<DevDefaults>> {
  const image = projectImage(context);
  if (!image.ok) return image;
  const checkout = await devCheckout(context);
  return ok({ file: defaultFile('dev', context), image: image.value, checkout, isForServer: isForServer(context) });
}

/** The recipe of `local-debian` builds the release of a Debian host, and Debian 12 elsewhere. */
function imageFamily(image: string): string {
  if (image !== 'local-debian') return findCatalogImage(image)?.family.name ?? image;
  const [system] = readProjectFiles('/etc', ['os-release']);
  return system?.text.includes('VERSION_CODENAME=trixie') === true ? 'd13' : 'd12';
}

/** Omits a directory with a tracked file, and one that is inside another. */
function usableGuestDirs(checkout: string, found: readonly FoundDirectory[]): readonly string[] {
  const paths = [...new Set(found.map(({ path }) => path))];
  const tracked = findTrackedFiles(checkout, paths);
  const untracked = paths.filter((path) => !tracked.has(path));
  return untracked.filter((path) => !untracked.some((outer) => isBelow(path, outer)));
}

/** The directory that `init dev` shares or copies. The Git directory of a submodule is in its outermost superproject. */
async function devCheckout(context: OperationContext): Promise<string | null> {
  let checkout = findCheckout(context);
  while (checkout !== null) {
    const { git } = await inspectShare(checkout, []);
    const outer = git?.kind === 'submodule' ? findCheckout({ env: context.env, cwd: git.superproject }) : null;
    if (outer === null) break;
    checkout = outer;
  }
  return checkout;
}

/** A server cannot mount a directory of this machine. The selected lab does not decide, because it may be another project's. */
function isForServer({ labOptions, env }: OperationContext): boolean {
  const server = requestedServer(labOptions?.remote ?? null, env);
  return server.ok && (server.value ?? noServer) !== noServer;
}
