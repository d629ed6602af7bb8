// The `import` command: creates a lab from an untrusted archive.
import type { ArchiveDescription } from '../../core/archive/description.ts';
import { fitToHost, guestArch, type ImportChange } from '../../core/archive/portable.ts';
import type { FrozenLab } from '../../core/copy/model.ts';
import { markNothingChanged } from '../../core/errors/catalog.ts';
import { fail, failure, ok, type Result } from '../../core/errors/result.ts';
import type { OperationReport } from '../../core/report/reports.ts';
import { warning } from '../../core/warnings/catalog.ts';
import { createCopy, requireCopyTarget, startCopy } from '../../engine/copies/copy.ts';
import { firmwareMissing } from '../../engine/inspect/firmware.ts';
import type { EnginePorts } from '../../engine/runtime/ports.ts';
import type { Archives, ArchiveTransfer } from '../../ports/archives.ts';
import type { HostFeatures } from '../../ports/backend.ts';
import type { LabRequest } from '../specs.ts';

type ImportPorts = EnginePorts & { readonly archives: Archives };

interface ImportRequest extends LabRequest<'import'> {
  /** Registers the lab and runs `create`. Called only for an archive that has passed every check. */
  readonly withLab: <T>(create: () => Promise<Result<T>>) => Promise<Result<T>>;
}

export interface ImportReport {
  /** If it is not complete, the lab is whole, but some nodes have not started. */
  readonly report: OperationReport;
  readonly changes: readonly ImportChange[];
}

type UnpackRequest = ImportRequest & Pick<ArchiveTransfer, 'directory'>;

interface UnpackedLab {
  readonly lab: FrozenLab;
  readonly changes: readonly ImportChange[];
}

/** Left free, so that an import does not pause running guests by filling their file system. */
const reserveBytes = 64 * 2 ** 20;

/** Starts every node, also one that was exported while it was stopped. A guest gets its new keys at that start. */
export async function importLab(ports: ImportPorts, request: ImportRequest): Promise<Result<ImportReport>> {
  const imported = await ports.frozen.withDirectory((directory) => createLab(ports, { ...request, directory }));
  if (!imported.ok || !request.start) return imported;
  const { report, changes } = imported.value;
  const scope = report.nodes.map(({ name }) => name);
  return ok({ report: await startCopy(ports, report, { ...request, scope }), changes });
}

async function createLab(ports: ImportPorts, request: UnpackRequest): Promise<Result<ImportReport>> {
  const empty = await requireCopyTarget(ports);
  if (!empty.ok) return empty;
  const { file, directory, signal, parallel } = request;
  const onProgress: ArchiveTransfer['onProgress'] = (progress) => {
    ports.events.emit({ kind: 'download', progress });
  };
  const read = await ports.archives.read({ file, directory, signal, onProgress }, (description) =>
    checkHost(ports, description),
  );
  if (!read.ok) return markNothingChanged(read);
  const unpacked = markNothingChanged(await fit(ports, read.value, request));
  if (!unpacked.ok) return unpacked;
  const { lab: frozen, changes } = unpacked.value;
  for (const change of changes) ports.events.emit({ kind: 'warning', ...change });
  const copyFiles = (): Promise<Result<void>> => ports.stepHost.importPasswords(read.value.passwords ?? []);
  const report = await request.withLab(() =>
    createCopy(ports, { command: 'import', frozen, directory, copyFiles, signal, parallel }),
  );
  return report.ok ? ok({ report: report.value, changes }) : report;
}

async function checkHost(
  { resources, hypervisor, layout }: EnginePorts,
  { lab, files }: ArchiveDescription,
): Promise<Result<unknown>> {
  const neededBytes = files.reduce((sum, { sizeBytes }) => sum + sizeBytes, reserveBytes);
  const space = await resources.diskSpace(layout.home);
  if (!space.ok) return space;
  if (space.value.freeBytes < neededBytes) return fail(failure('disk_space_short', { ...space.value, neededBytes }));
  return hypervisor.features(guestArch(lab));
}

async function fit(
  ports: ImportPorts,
  description: ArchiveDescription,
  { directory, bridge, internet }: UnpackRequest,
): Promise<Result<UnpackedLab>> {
  const { hypervisor, resources, identifiers, archives } = ports;
  const arch = guestArch(description.lab);
  const features = await hypervisor.features(arch);
  if (!features.ok) return features;
  const requested = description.lab.runtime.accel;
  const accelerator = await hypervisor.probeAccelerator({ arch, requested, features: features.value });
  const { lab, changes } = fitToHost(description, {
    arch: resources.arch(),
    hasAccelerator: accelerator.ok,
    bridge,
    internet,
    sha256: identifiers.sha256,
  });
  const resets = await fitFirmwareVars(ports, lab, { directory, features: features.value });
  if (!resets.ok) return resets;
  const renamed = await archives.renameFiles(lab, directory);
  return renamed.ok ? ok({ lab: renamed.value, changes: [...changes, ...resets.value] }) : renamed;
}

/** The size of the store differs between distributions. With an empty store, a guest boots from the default path. */
async function fitFirmwareVars(
  { hypervisor, archives }: ImportPorts,
  { nodes }: FrozenLab,
  { directory, features }: { readonly directory: string; readonly features: HostFeatures },
): Promise<Result<readonly ImportChange[]>> {
  const changes: ImportChange[] = [];
  for (const { firmwareVars, applied } of nodes) {
    if (firmwareVars === null) continue;
    const [preferred] = features.firmwares;
    if (preferred === undefined) return fail(firmwareMissing(features));
    const file = `${directory}/${firmwareVars}`;
    const info = await hypervisor.inspectImage(file);
    if (!info.ok) return info;
    if (features.firmwares.some(({ varsBytes }) => varsBytes === info.value.virtualSizeBytes)) continue;
    const replaced = await archives.replaceFile(file, preferred.varsTemplate);
    if (!replaced.ok) return replaced;
    changes.push({ node: applied.spec.name, warning: warning('firmware_vars_replaced', {}) });
  }
  return ok(changes);
}
