// Finds missing host tools and installs them with the host's package manager.
import { accessSync, constants } from 'node:fs';
import { isAbsolute, join } from 'node:path';
import locations from '../../../qemu/tool-locations.json' with { type: 'json' };
import { succeeds } from '../../core/base/primitives.ts';
import { fail, failure, ok, type Result } from '../../core/errors/result.ts';
import {
  detectPackageManager,
  emulatorName,
  type NeededTool,
  type PackageManager,
  rubies,
} from '../../core/spec/host-tools.ts';
import type { HostPackages, InstallPlan, Programs } from '../../ports/host.ts';
import { isExecutable } from './exec.ts';

const queryTimeoutMs = 30_000;
const installTimeoutMs = 30 * 60_000;

const installCommands = {
  apt: ['apt-get', 'install', '-q', '-y', '--no-install-recommends'],
  dnf: ['dnf', 'install', '-y'],
  // Refreshing the lists with -y would cause a partial upgrade.
  pacman: ['pacman', '-S', '--needed', '--noconfirm'],
  brew: ['brew', 'install'],
} as const satisfies Record<PackageManager, readonly string[]>;

export interface PackageHost {
  readonly platform: 'linux' | 'darwin';
  readonly hasFirmware: (arch: 'amd64' | 'arm64') => boolean;
  readonly programs: Programs;
  /** The PATH that programs run with; see `searchPath` in exec.ts. */
  readonly searchPath: string;
  readonly arch: 'amd64' | 'arm64';
  readonly isRoot: boolean;
}

export function createHostPackages(host: PackageHost): HostPackages {
  return {
    user: host.isRoot ? 'root' : 'ordinary',
    host: () => ({ arch: host.arch, platform: host.platform, manager: findManager(host) }),
    missing: (tools) => tools.filter((each) => !isInstalled(each, host)),
    plan: (tools) => planInstall(tools, host),
    async install(tools, options) {
      const { onLine, signal } = options;
      const run = { timeoutMs: installTimeoutMs, onLine, signal, env: { DEBIAN_FRONTEND: 'noninteractive' } };
      const preflight = await planInstall(tools, host);
      if (!preflight.ok) return preflight;
      if (findManager(host) === 'apt') {
        const updated = await host.programs.run({ ...asRoot(['apt-get', 'update', '-q'], host), ...run });
        if (!updated.ok) return updated;
      }
      // Plan again, because the updated lists may provide a tool through a different package.
      const plan = await planInstall(tools, host);
      if (!plan.ok) return plan;
      const installed = await host.programs.run({ ...asRoot(plan.value.argv, host), ...run });
      return installed.ok ? ok(undefined) : installed;
    },
  };
}

async function planInstall(
  tools: readonly NeededTool[],
  host: PackageHost,
): Promise<Result<InstallPlan & { readonly argv: readonly string[] }>> {
  const chosen = await Promise.all(tools.map((each) => choosePackage(each, host)));
  const packages = [...new Set(chosen)];
  const manager = findManager(host);
  if (manager === null) return fail(failure('packages_unmanaged', { packages }));
  const argv = [...installCommands[manager], ...packages];
  if (needsSudo(host) && !(await hasPasswordlessSudo(host))) {
    return fail(failure('packages_need_root', { packages, install: argv.join(' ') }));
  }
  return ok({ packages, argv, command: [...(needsSudo(host) ? ['sudo'] : []), ...argv].join(' ') });
}

/** Package names vary between releases. Picks the first candidate that apt knows, or else the first candidate. */
async function choosePackage({ packages }: NeededTool, { programs }: PackageHost): Promise<string> {
  if (packages.length > 1) {
    for (const name of packages) {
      const result = await programs.run({
        executable: 'apt-cache',
        arguments: ['show', '--no-all-versions', name],
        timeoutMs: queryTimeoutMs,
      });
      if (result.ok) return name;
    }
  }
  return packages[0];
}

function findManager(host: PackageHost): PackageManager | null {
  return detectPackageManager(host.platform, (name) => hasProgram(name, host));
}

/** Homebrew refuses to run as root. */
function needsSudo(host: PackageHost): boolean {
  return !host.isRoot && findManager(host) !== 'brew';
}

/** Programs run without a terminal, so sudo cannot prompt for a password. */
async function hasPasswordlessSudo(host: PackageHost): Promise<boolean> {
  if (!hasProgram('sudo', host)) return false;
  const result = await host.programs.run({ executable: 'sudo', arguments: ['-n', 'true'], timeoutMs: queryTimeoutMs });
  return result.ok;
}

function asRoot(argv: readonly string[], host: PackageHost) {
  const [executable = '', ...rest] = needsSudo(host)
    ? ['sudo', '-n', 'env', 'DEBIAN_FRONTEND=noninteractive', ...argv]
    : argv;
  return { executable, arguments: rest };
}

function isInstalled({ tool, arch }: NeededTool, host: PackageHost): boolean {
  if (isAbsolute(tool)) return succeeds(accessSync, tool, constants.R_OK);
  if (tool === 'UEFI firmware') return host.hasFirmware(arch ?? host.arch);
  if (tool === 'ruby') return rubies.some((ruby) => (isAbsolute(ruby) ? isExecutable(ruby) : hasProgram(ruby, host)));
  return hasProgram(tool, host);
}

function hasProgram(name: string, { searchPath, arch }: PackageHost): boolean {
  const native = emulatorName(arch);
  const names = [name, ...(name === native ? locations.otherNames[native] : [])];
  const directories = searchPath.split(':').filter((directory) => isAbsolute(directory));
  return directories.some((directory) => names.some((each) => isExecutable(join(directory, each))));
}
