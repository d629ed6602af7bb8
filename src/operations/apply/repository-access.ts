// Finds and records the access to the host that the user has accepted in the labs of a repository.
import { basename, dirname, join, relative } from 'node:path';
import { isAtOrBelow } from '../../core/base/paths.ts';
import { ok, type Result } from '../../core/errors/result.ts';
import type { LoadedManifest } from '../../core/manifest/loaded.ts';
import { accessInCheckout, type HostAccess, writableDirectories } from '../../core/provision/host-access.ts';
import { type AccessRecord, accessRecords, directories, labRegistry } from '../../lab/compose.ts';
import type { OperationContext } from '../../lab/context.ts';
import { type Env, labAt } from '../../lab/environment.ts';
import { lastManifest } from '../../lab/manifest.ts';
import { commonGitDirectory, findCheckout, isInPlace, readLabs } from '../../lab/selection/selection.ts';
import { acceptedByLab, readLabAccess } from './lab-access.ts';

type Place = Pick<AccessRecord, 'checkout' | 'repository'>;

export interface RepositoryAccess {
  /** The record of this lab and this manifest, without its access. */
  readonly own: Omit<AccessRecord, 'access'>;
  readonly records: readonly AccessRecord[];
  /** What the labs of the repository have accepted, with the paths of this checkout. */
  readonly accepted: readonly HostAccess[];
  /** The directories that a guest of any project can write, or could before its lab was purged. */
  readonly writable: readonly string[];
}

interface Query {
  readonly home: string;
  readonly inventory: LoadedManifest['inventory'];
  /** The directories of labs whose repository a checkout without records joins, the preferred one first. */
  readonly relatives: readonly string[];
}

export async function readRepositoryAccess(
  { home, inventory, relatives }: Query,
  context: OperationContext,
): Promise<Result<RepositoryAccess>> {
  const read = await accessRecords.read(context.env);
  if (!read.ok) return read;
  const records = read.value;
  const directory = directories.realPath(inventory.directory);
  const manifest = inventory.path === null ? null : join(directory, basename(inventory.path));
  const place = recordedPlace(records, directory) ?? (await findPlace(directory, context.env));
  const all = [...records, ...(await unrecordedLabs({ home, relatives, place, records }, context))];
  const { repository } =
    all.find(({ checkout }) => checkout.id === place.checkout.id) ??
    all.find((each) => each.repository === place.repository) ??
    relatives.flatMap((lab) => all.filter((each) => each.home === lab))[0] ??
    place;
  const accepted = all
    .filter((each) => each.repository === repository)
    .flatMap(({ access, checkout }) =>
      accessInCheckout(access, { from: checkout.path, to: place.checkout.path, isMain: checkout.id === repository }),
    );
  const everywhere = records.filter(hasCheckout).flatMap(({ access }) => access);
  const writable = writableDirectories([...accepted, ...everywhere]);
  // Before the repository has a guest, only another project's guest can have edited it, which gains nothing from its own share.
  if (accepted.length === 0)
    accepted.push(
      ...everywhere.filter(({ kind, value }) => kind === 'writable_share' && isAtOrBelow(directory, value)),
    );
  return ok({ own: { home, manifest, checkout: place.checkout, repository }, records, accepted, writable });
}

/** Deletes the records of purged labs whose manifest this lab has now checked, or whose checkout is gone. */
export async function removeReplacedRecords({ own, records }: RepositoryAccess, env: Env): Promise<void> {
  for (const record of records) {
    const isSameManifest = record.manifest === own.manifest && record.checkout.id === own.checkout.id;
    const isReplaced = isSameManifest ? record.home !== own.home : !hasCheckout(record);
    if (isReplaced && (await labRegistry.contents(record.home)) === 'nothing') await accessRecords.remove(env, record);
  }
}

/** A guest can delete or add a `.git`, so a directory stays in the checkout that it had before a guest could write it. */
function recordedPlace(records: readonly AccessRecord[], directory: string): Place | undefined {
  for (const path of directories.ancestorsOf(directory)) {
    const id = idOf(path);
    const isHere = ({ checkout, manifest }: AccessRecord): boolean =>
      checkout.id === id && manifest !== null && join(path, relative(checkout.path, dirname(manifest))) === directory;
    const record = records.find(isHere);
    if (record !== undefined) return { checkout: { path, id }, repository: record.repository };
  }
  return undefined;
}

/** The main checkout stands for a repository, because a guest can replace its Git directory. */
async function findPlace(directory: string, env: Env): Promise<Place> {
  const path = findCheckout({ env, cwd: directory }) ?? directory;
  const common = await commonGitDirectory(path);
  return {
    checkout: { path, id: idOf(path) },
    repository: idOf(basename(common) === '.git' ? dirname(common) : common),
  };
}

function idOf(directory: string): string {
  return directories.identity(directory) ?? directory;
}

function hasCheckout({ checkout }: AccessRecord): boolean {
  return idOf(checkout.path) === checkout.id;
}

/** Serves new clones and the labs of earlier releases, which have their accepted access only in the lab directory. */
async function unrecordedLabs(
  known: Omit<Query, 'inventory'> & { readonly place: Place; readonly records: readonly AccessRecord[] },
  context: OperationContext,
): Promise<readonly AccessRecord[]> {
  const { env } = context;
  const labs = await readLabs(env, [known.place.checkout.path]);
  const projects = new Map<string, string | null>(known.relatives.map((home) => [home, null]));
  for (const lab of labs.ok ? labs.value.all.filter(isInPlace) : []) projects.set(lab.home, lab.project);
  const found: AccessRecord[] = [];
  for (const [home, project] of projects) {
    if (home === known.home || known.records.some((each) => each.home === home && hasCheckout(each))) continue;
    let place = project === null ? null : await findPlace(project, env);
    if (!known.relatives.includes(home) && place?.repository !== known.place.repository) continue;
    const ports = context.contextOf(labAt(home)).readOnlyPorts();
    const lab = ports.ok ? await readLabAccess(ports.value) : ports;
    if (!ports.ok || !lab.ok) continue;
    if (lab.value.recorded === null && writableDirectories(lab.value.attached).length === 0) continue;
    place ??= await findPlace(dirname((await lastManifest(ports.value.store))?.path ?? home), env);
    found.push({ home, manifest: null, ...place, access: await acceptedByLab(ports.value, lab.value, env) });
  }
  return found;
}
