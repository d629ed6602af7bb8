// Finds UEFI firmware through QEMU's firmware descriptors, and in the known locations of hosts that have none.
import { closeSync, fstatSync, openSync, readdirSync, readFileSync, readSync } from 'node:fs';
import { basename, join } from 'node:path';
import * as z from 'zod';
import locations from '../../../../qemu/firmware-locations.json' with { type: 'json' };
import { attempt } from '../../../core/base/primitives.ts';
import type { FirmwareFiles } from '../../../ports/backend.ts';
import { machineProfiles } from './features.ts';
import { isReadable, type QemuHost } from '../files.ts';

type Arch = QemuHost['arch'];
type FlashFile = z.infer<typeof flashFileSchema>;
type Descriptor = z.infer<typeof descriptorSchema>;
type Mapping = Descriptor['mapping'];

const flashFileSchema = z.lazy(() =>
  z.object({ filename: z.string().startsWith('/'), format: z.enum(['raw', 'qcow2']) }),
);
/** Matches only firmware with a separate variable store. */
const descriptorSchema = z.lazy(() =>
  z.object({
    'interface-types': z.array(z.string()),
    mapping: z.object({ executable: flashFileSchema, 'nvram-template': flashFileSchema }),
    targets: z.array(z.object({ architecture: z.string(), machines: z.array(z.string()) })),
    features: z.array(z.string()),
  }),
);

const qemuArchNames = { amd64: 'x86_64', arm64: 'aarch64' } as const;
const qcow2SizeOffset = 24;

/** Lists the usable firmware, preferred first. `dataDirectories` are those of the QEMU installation. */
export function findFirmwares(arch: Arch, dataDirectories: readonly string[]): readonly FirmwareFiles[] {
  const described = readDescriptors([
    '/usr/share/qemu/firmware',
    ...dataDirectories.toReversed().map((directory) => join(directory, 'firmware')),
    '/etc/qemu/firmware',
  ])
    .filter((descriptor) => isSuitable(descriptor, arch))
    .toSorted((a, b) => Number(a.features.includes('secure-boot')) - Number(b.features.includes('secure-boot')));
  const known = locations[arch].map(({ code, vars }) => rawMapping(code, vars));
  // The descriptors of a relocated QEMU name paths that do not exist.
  const bundled = dataDirectories.flatMap((directory) =>
    locations[arch].map(({ code, vars }) =>
      rawMapping(join(directory, basename(code)), join(directory, basename(vars))),
    ),
  );
  return [...described.map(({ mapping }) => mapping), ...known, ...bundled].flatMap(
    ({ executable, 'nvram-template': template }) => {
      const varsBytes = isReadable(executable.filename) ? readFlashBytes(template) : null;
      if (varsBytes === null) return [];
      return [{ code: executable.filename, codeFormat: executable.format, varsTemplate: template.filename, varsBytes }];
    },
  );
}

/** Descriptors rank by file name. A file replaces one of the same name in an earlier directory, even if it is empty. */
function readDescriptors(directories: readonly string[]): readonly Descriptor[] {
  const files = new Map(
    directories.flatMap((directory) => listJsonFiles(directory).map((name) => [name, join(directory, name)] as const)),
  );
  return [...files]
    .toSorted(([a], [b]) => (a < b ? -1 : 1))
    .flatMap(([, file]) => attempt(() => descriptorSchema.parse(JSON.parse(readFileSync(file, 'utf8')))) ?? []);
}

function listJsonFiles(directory: string): readonly string[] {
  return attempt(() => readdirSync(directory).filter((name) => name.endsWith('.json'))) ?? [];
}

/** Enrolled keys would reject unsigned guests, and VMs are not configured for SMM. */
function isSuitable({ 'interface-types': interfaces, targets, features }: Descriptor, arch: Arch): boolean {
  const { machineFamily } = machineProfiles[arch];
  return (
    interfaces.includes('uefi') &&
    !features.includes('enrolled-keys') &&
    !features.includes('requires-smm') &&
    targets.some(
      ({ architecture, machines }) =>
        architecture === qemuArchNames[arch] && machines.some((pattern) => pattern.startsWith(machineFamily)),
    )
  );
}

function rawMapping(code: string, vars: string): Mapping {
  return { executable: { filename: code, format: 'raw' }, 'nvram-template': { filename: vars, format: 'raw' } };
}

/** The size that the guest sees, or null if the file is unreadable. */
function readFlashBytes({ filename, format }: FlashFile): number | null {
  try {
    const fd = openSync(filename, 'r');
    try {
      if (format === 'raw') return fstatSync(fd).size;
      const size = Buffer.alloc(8);
      readSync(fd, size, 0, size.length, qcow2SizeOffset);
      return Number(size.readBigUInt64BE());
    } finally {
      closeSync(fd);
    }
  } catch {
    return null;
  }
}
