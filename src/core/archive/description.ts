// The archive format: a tar file with a description, the files of a frozen lab, and their checksums, in that order.
import * as z from 'zod';
import { type Infer, matching, nodeName, parseJson, positiveInt, text, validate } from '../base/schema.ts';
import { frozenFiles, type FrozenLab, frozenLabSchema, type FrozenNode, hasServerAddresses } from '../copy/model.ts';
import { fail, failure, ok, type Result } from '../errors/result.ts';
import { hasSessionsOrLoopback } from '../state/model.ts';
import { findLabProblem } from './lab-checks.ts';

export const descriptionName = 'paddock-lab.json';
/** In the format of `sha256sum`. It is the last entry, so that an export reads each file only once. */
export const checksumsName = 'SHA256SUMS';
/** The limit for the description and for the checksums. */
export const maxTextBytes = 4 * 2 ** 20;

/**
 * Increase the version with every change that an earlier release would refuse or misread, and keep reading the earlier
 * versions. Version 2 has other digests for `copy` steps, which Paddock 0.3 would take for edits. Version 3 lets a
 * node have its own `macSeed`, or be closed. Version 4 adds mount options, the default route, SSH settings
 * and the mark of `--image`. Version 5 adds the lists of `vm_internet`, version 6 server addresses, and version 7
 * forwards to a guest's loopback interface.
 */
export const archiveFormat = { format: 'paddock-lab', version: 7 } as const;

/** The oldest version that can describe the lab. */
export function archiveVersionFor(lab: FrozenLab): number {
  const { nodes } = lab;
  if (nodes.some(({ applied }) => hasSessionsOrLoopback(applied))) return 7;
  if (hasServerAddresses(lab)) return 6;
  if (nodes.some(({ applied }) => applied.spec.destinations !== undefined)) return 5;
  if (nodes.some(needsVersion4)) return 4;
  return nodes.some(({ macSeed, applied }) => macSeed !== undefined || applied.spec.internet === false) ? 3 : 2;
}

function needsVersion4({ applied: { spec }, guestSshPorts, hasImageOverride }: FrozenNode): boolean {
  const mountOptions = spec.disks.map(({ options }) => options);
  return [...mountOptions, spec.defaultRoute, spec.sshPort, spec.rootLogin, guestSshPorts, hasImageOverride].some(
    (value) => value !== undefined,
  );
}

const headSchema = z.object({ format: z.literal(archiveFormat.format), version: positiveInt, writtenBy: text });

export type ArchiveDescription = Infer<typeof descriptionSchema>;
const descriptionSchema = z.strictObject({
  ...headSchema.shape,
  lab: frozenLabSchema,
  /** The mount points of the shares that the export left out. */
  omittedShares: z.array(z.strictObject({ node: nodeName, guest: matching(/^\/\P{Cc}*$/u, 'an absolute path') })),
  files: z.array(z.strictObject({ name: text, sizeBytes: positiveInt })),
});

/** Parses an untrusted description. The names in `files` are then those of the lab, which contain no directory. */
export function parseDescription(json: string, file: string): Result<ArchiveDescription> {
  const refuse = (problem: string) => fail(failure('archive_refused', { file, problem }));
  const raw = parseJson(json);
  if (raw === undefined) return fail(failure('archive_damaged', { file, problem: `${descriptionName} is not JSON` }));
  const head = validate(headSchema, raw, 'description');
  if (!head.ok) return refuse(head.error);
  const { version, writtenBy } = head.value;
  if (version > archiveFormat.version) return fail(failure('archive_newer', { file, version, writtenBy }));
  const description = validate(descriptionSchema, raw, 'description');
  if (!description.ok) return refuse(description.error);
  const problem = findLabProblem(description.value.lab) ?? findFileListProblem(description.value);
  return problem === null ? ok(description.value) : refuse(problem);
}

function findFileListProblem({ lab, files }: ArchiveDescription): string | null {
  const needed = new Set(frozenFiles(lab));
  for (const { name } of files) {
    if (!needed.delete(name)) return `the description lists the unexpected file ${JSON.stringify(name)}`;
  }
  const [unlisted] = needed;
  return unlisted === undefined ? null : `the description does not list ${unlisted}`;
}

/** Hex SHA-256 digests, by the name of the entry. */
export type Checksums = ReadonlyMap<string, string>;

export function formatChecksums(checksums: Checksums): string {
  return [...checksums].map(([name, digest]) => `${digest}  ${name}\n`).join('');
}

/** Returns the first entry whose digest is not in the text of the checksums. */
export function findChecksumMismatch(listed: string, actual: Checksums): string | undefined {
  const lines = new Set(listed.split('\n'));
  return [...actual].find(([name, digest]) => !lines.has(`${digest}  ${name}`))?.[0];
}
