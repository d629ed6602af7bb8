// Checks the contents of the files that were extracted from an untrusted archive.
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { type ExpectedImage, findHeaderProblem, isQcow2, maxClusterBytes } from '../../core/archive/qcow2-header.ts';
import { baseImageName, type FrozenNode } from '../../core/copy/model.ts';
import { fail, failure, ok, type Result } from '../../core/errors/result.ts';
import { checkUserData } from '../../core/guest/cloud-init.ts';
import type { ArchiveTransfer } from '../../ports/archives.ts';
import type { Programs } from '../../ports/host.ts';
import { fileFailure, readStart } from '../files/fs.ts';
import { maxUserDataBytes } from '../files/inputs.ts';
import { checkQcow2Tables } from '../images/import.ts';
import type { Extracted } from './read.ts';

/** Twice the largest store, which is that of arm64. */
const maxFirmwareVarsBytes = 128 * 2 ** 20;
const selfContained: ExpectedImage = { backingFile: null, sizeBytes: null };

interface Checking extends Extracted, Pick<ArchiveTransfer, 'file' | 'directory'> {
  /** The qcow2 files whose headers have passed. */
  readonly images: Set<string>;
}

/** No program opens a file before all headers have passed. */
export async function checkExtractedFiles(
  programs: Programs,
  extracted: Extracted,
  { file, directory, signal }: ArchiveTransfer,
): Promise<Result<void>> {
  const checking: Checking = { ...extracted, file, directory, images: new Set() };
  const refuse = (problem: string) => fail(failure('archive_refused', { file, problem }));
  try {
    for (const node of extracted.description.lab.nodes) {
      const problem =
        (await findDiskProblem(node, checking)) ??
        (await findFirmwareVarsProblem(node, checking)) ??
        (await findUserDataProblem(node, checking));
      if (problem !== null) return refuse(`node ${node.applied.spec.name}: ${problem}`);
    }
  } catch (error) {
    return fail(fileFailure(error, { path: directory, doing: 'read its files' }));
  }
  for (const name of checking.images) {
    if (signal.aborted) return fail(failure('interrupted', { command: 'import' }));
    const checked = await checkQcow2Tables({ programs }, join(directory, name));
    if (checked.ok) continue;
    const isDamaged = checked.failures.some(({ reason }) => reason === 'image_refused');
    return isDamaged ? refuse(`the qcow2 structure of ${name} is damaged`) : checked;
  }
  return ok(undefined);
}

async function findDiskProblem({ image, disks }: FrozenNode, checking: Checking): Promise<string | null> {
  const base = baseImageName(image.digest);
  if (`sha256:${checking.checksums.get(base) ?? ''}` !== image.digest)
    return `${base} has another digest than its name`;
  let problem = await findImageProblem(base, selfContained, checking);
  for (const { disk, file, sizeBytes } of disks)
    problem ??= await findImageProblem(file, { backingFile: disk === null ? base : null, sizeBytes }, checking);
  return problem;
}

/** The store is raw or qcow2. Its first bytes decide how QEMU opens it. */
async function findFirmwareVarsProblem({ firmwareVars }: FrozenNode, checking: Checking): Promise<string | null> {
  if (firmwareVars === null) return null;
  if (sizeOf(firmwareVars, checking) > maxFirmwareVarsBytes) return `${firmwareVars} is too large for UEFI variables`;
  const isRaw = !isQcow2(await readStart(join(checking.directory, firmwareVars), maxClusterBytes));
  return isRaw ? null : findImageProblem(firmwareVars, selfContained, checking);
}

async function findUserDataProblem({ userData, applied }: FrozenNode, checking: Checking): Promise<string | null> {
  if (userData === null) return null;
  if (checking.checksums.get(userData) !== applied.spec.userDataSha256)
    return 'its user data does not match its definition';
  if (sizeOf(userData, checking) > maxUserDataBytes) return 'its user data is too large';
  const problem = checkUserData(await readFile(join(checking.directory, userData)));
  return problem === null ? null : `its user data ${problem}`;
}

async function findImageProblem(name: string, expected: ExpectedImage, checking: Checking): Promise<string | null> {
  const problem = findHeaderProblem(await readStart(join(checking.directory, name), maxClusterBytes), expected);
  if (problem !== null) return `${name} ${problem}`;
  checking.images.add(name);
  return null;
}

function sizeOf(name: string, { description }: Checking): number {
  return description.files.find((each) => each.name === name)?.sizeBytes ?? 0;
}
