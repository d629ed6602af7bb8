// Freezes the internal snapshots of a saved VM into immutable layers, on which the disks of its copies are overlays.
import { chmod, lstat, rm } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { fail, failure, ok, type Result } from '../../../core/errors/result.ts';
import { labPaths } from '../../../core/state/paths.ts';
import type { LockCheck } from '../../../core/state/permits.ts';
import type { FreezeVmRequest, FrozenImages } from '../../../ports/backend.ts';
import { findTool } from '../host/capabilities.ts';
import type { QemuHost } from '../files.ts';
import { type OpenedDisk, readSavedDisk } from './saved-disk.ts';
import { detectFormat, inspectImage, isTruncatedImage, writeImage } from './volumes.ts';

/** Long enough to copy terabytes to a slow disk. */
const copyTimeoutMs = 24 * 60 * 60_000;

type Commands = readonly (readonly string[])[];

interface Layer {
  readonly image: string;
  readonly file: string;
  /** Undefined for UEFI variables, whose size is not recorded. */
  readonly sizeBytes: number | undefined;
  /** Null unless the image is a root disk. */
  readonly base: string | null;
}

export async function freezeVm(
  request: FreezeVmRequest,
  lock: LockCheck,
  host: QemuHost,
): Promise<Result<FrozenImages>> {
  const { directory, tag, disks, firmwareVars } = request;
  const varsFormat = firmwareVars === null ? ok(null) : await detectFormat(firmwareVars);
  if (!varsFormat.ok) return varsFormat;
  const images = firmwareVars !== null && varsFormat.value === 'qcow2' ? [...disks, firmwareVars] : disks;
  const layers: string[] = [];
  for (const [index, image] of images.entries()) {
    const file = labPaths.savedLayer(directory, tag, index);
    layers.push(file);
    const layer = { image, file, sizeBytes: request.sizesBytes[index], base: index === 0 ? request.base : null };
    if ((await lstat(file).catch(() => null))?.isFile() === true) {
      if ((await verifyLayer(layer, host)).ok) continue;
      // Earlier copies have their own links to it.
      await rm(file).catch(() => undefined);
    }
    const written = await writeImage({ file, lock }, (temp) => writeLayer({ ...layer, file: temp }, request, host));
    if (!written.ok) return written;
    await chmod(file, 0o400).catch(() => undefined);
  }
  // A raw variable store was copied when the VM was saved.
  const rawVars = varsFormat.value === 'raw' ? labPaths.savedVars(directory, request.savedAs) : null;
  return ok({ layers: layers.slice(0, disks.length), firmwareVars: layers[disks.length] ?? rawVars });
}

async function writeLayer(
  layer: Layer,
  { savedAs, base, signal }: FreezeVmRequest,
  host: QemuHost,
): Promise<Result<void>> {
  const written = await readSavedDisk(
    { file: layer.image, snapshot: savedAs, bases: dirname(base) },
    host,
    async (disk) => {
      const commands = await layerCommands(layer, disk);
      return commands.ok ? runAll(commands.value, signal, host) : commands;
    },
  );
  return written.ok ? verifyLayer(layer, host) : written;
}

/**
 * A layer includes the contents of any layer below its image, so a chain never grows beyond the overlay, one layer and
 * the base image.
 */
async function layerCommands({ file, base }: Layer, { input, backing }: OpenedDisk): Promise<Result<Commands>> {
  const convert = ['convert', '-q', '-O', 'qcow2'];
  if (base === null || backing === null) return ok([[...convert, ...input, file]]);
  const baseFormat = await detectFormat(base);
  if (!baseFormat.ok) return baseFormat;
  const rebase = ['rebase', '-q', '-f', 'qcow2', '-F', baseFormat.value];
  return ok([
    [...convert, '-B', backing.file, '-F', backing.format, ...input, file],
    ...(backing.file === base ? [] : [[...rebase, '-b', base, file]]),
    [...rebase, '-u', '-b', basename(base), file],
  ]);
}

/** An overlay reads zeros beyond the end of its layer, so nothing later would notice that a layer is too small. */
async function verifyLayer({ file, sizeBytes, base }: Layer, host: QemuHost): Promise<Result<void>> {
  const info = await inspectImage(file, host);
  if (!info.ok) return info;
  const { format, corrupt, virtualSizeBytes, backingFile } = info.value;
  const refuse = (problem: string): Result<void> => fail(failure('image_unreadable', { file, problem }));
  if (format !== 'qcow2' || corrupt || (await isTruncatedImage(file))) return refuse('it is damaged');
  if (sizeBytes !== undefined && virtualSizeBytes !== sizeBytes)
    return refuse(`it has ${virtualSizeBytes} bytes, but the saved disk has ${sizeBytes}`);
  if (backingFile !== (base === null ? null : join(dirname(file), basename(base))))
    return refuse('it has the wrong backing file');
  return ok(undefined);
}

async function runAll(commands: Commands, signal: AbortSignal, host: QemuHost): Promise<Result<unknown>> {
  const qemuImg = findTool('qemu-img', host);
  if (!qemuImg.ok) return qemuImg;
  for (const args of commands) {
    const request = { executable: qemuImg.value, arguments: args, timeoutMs: copyTimeoutMs };
    const result = await host.programs.run({ ...request, signal, killOnParentExit: true });
    if (!result.ok) return result;
  }
  return ok(undefined);
}
