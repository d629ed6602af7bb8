// Freezes the internal snapshots of a saved VM into immutable layers, on which the disks of its copies are overlays.
import { chmod, lstat } from 'node:fs/promises';
import { basename } from 'node:path';
import { ok, type Result } from '../../core/errors/result.ts';
import { labPaths } from '../../core/state/paths.ts';
import type { LockCheck } from '../../core/state/permits.ts';
import type { FreezeRequest, FrozenImages } from '../../ports/backend.ts';
import { findTool } from './capabilities.ts';
import type { QemuHost } from './files.ts';
import { detectFormat, inspectImage, writeImage } from './volumes.ts';

/** Long enough to copy terabytes to a slow disk. */
const copyTimeoutMs = 24 * 60 * 60_000;

type Commands = (tempFile: string) => readonly (readonly string[])[];

export async function freezeVm(request: FreezeRequest, lock: LockCheck, host: QemuHost): Promise<Result<FrozenImages>> {
  const { directory, tag, disks, firmwareVars } = request;
  const varsFormat = firmwareVars === null ? ok(null) : await detectFormat(firmwareVars);
  if (!varsFormat.ok) return varsFormat;
  const images = firmwareVars !== null && varsFormat.value === 'qcow2' ? [...disks, firmwareVars] : disks;
  const layers: string[] = [];
  for (const [index, image] of images.entries()) {
    const file = labPaths.savedLayer(directory, tag, index);
    layers.push(file);
    if ((await lstat(file).catch(() => null))?.isFile() === true) continue;
    const commands = await layerCommands(request, { image, index }, host);
    if (!commands.ok) return commands;
    const written = await writeImage({ file, lock }, (temp) => runAll(commands.value(temp), request.signal, host));
    if (!written.ok) return written;
    await chmod(file, 0o400).catch(() => undefined);
  }
  // A raw variable store was copied when the VM was saved.
  const rawVars = varsFormat.value === 'raw' ? labPaths.savedVars(directory, tag) : null;
  return ok({ layers: layers.slice(0, disks.length), firmwareVars: layers[disks.length] ?? rawVars });
}

/**
 * A layer includes the contents of any layer below its image, so a chain never grows beyond the overlay, one layer and
 * the base image. A snapshot is immutable, so it is read without the image lock (`-U`).
 */
async function layerCommands(
  { tag, sizesBytes, base, rootBacking }: FreezeRequest,
  { image, index }: { readonly image: string; readonly index: number },
  host: QemuHost,
): Promise<Result<Commands>> {
  const info = await inspectImage(image, host);
  if (!info.ok) return info;
  const convert = ['convert', '-q', '-U', '-l', `snapshot.name=${tag}`, '-O', 'qcow2'];
  // qemu-img presents a snapshot at the current size of its image.
  const sizeBytes = sizesBytes[index] ?? info.value.virtualSizeBytes;
  const shrink: Commands = (file) =>
    sizeBytes < info.value.virtualSizeBytes
      ? [['resize', '-q', '-f', 'qcow2', '--shrink', file, String(sizeBytes)]]
      : [];
  if (index > 0) return ok((file) => [[...convert, '-f', 'qcow2', image, file], ...shrink(file)]);
  const baseFormat = await detectFormat(base);
  if (!baseFormat.ok) return baseFormat;
  const driver = rootBacking === base ? baseFormat.value : 'qcow2';
  // The header of a stopped node can still name the place where its lab or the cache used to be.
  const open = (filename: string) => ({ driver: 'file', filename });
  const source = `json:${JSON.stringify({ driver: 'qcow2', file: open(image), backing: { driver, file: open(rootBacking) } })}`;
  const rebase = ['rebase', '-q', '-f', 'qcow2', '-F', baseFormat.value];
  return ok((file) => [
    [...convert, '-B', rootBacking, '-F', driver, source, file],
    ...(rootBacking === base ? [] : [[...rebase, '-b', base, file]]),
    ...shrink(file),
    [...rebase, '-u', '-b', basename(base), file],
  ]);
}

async function runAll(commands: ReturnType<Commands>, signal: AbortSignal, host: QemuHost): Promise<Result<unknown>> {
  const qemuImg = findTool('qemu-img', host);
  if (!qemuImg.ok) return qemuImg;
  for (const args of commands) {
    const request = { executable: qemuImg.value, arguments: args, timeoutMs: copyTimeoutMs };
    const result = await host.programs.run({ ...request, signal, killOnParentExit: true });
    if (!result.ok) return result;
  }
  return ok(undefined);
}
