// The programs and files that Paddock needs on the host, and descriptions of path errors.

type Arch = 'amd64' | 'arm64';
export type PackageManager = 'apt' | 'dnf' | 'pacman' | 'brew';

export interface ToolHost {
  readonly arch: Arch;
  readonly platform: 'linux' | 'darwin';
  readonly manager: PackageManager | null;
}

export interface PackageAdvice {
  readonly packages: string;
  /** The guest architecture that needs the package, if it is not the host's. */
  readonly foreignArch?: Arch;
}

export interface NeededTool {
  /** The guest architecture of an emulator or firmware. */
  readonly arch?: Arch;
  /** Name of the program; `UEFI firmware` and absolute paths are files. */
  readonly tool: string;
  /** Candidate packages. The first available one is used. */
  readonly packages: readonly [string, ...string[]];
  readonly purpose: ToolPurpose;
}

export type ToolPurpose =
  | 'machines'
  | 'shares'
  | 'firmware'
  | 'compression'
  | 'mini'
  | 'debian'
  | 'playbooks'
  | 'vagrantfile'
  | 'network';

export const toolPurposes = {
  machines: { description: 'VMs and SSH access', required: true },
  firmware: { description: 'machines that boot by UEFI', required: false },
  shares: { description: 'vm_shares', required: false },
  compression: { description: 'images compressed with xz or zstd', required: false },
  mini: { description: 'image build mini', required: false },
  debian: { description: 'image build debian', required: false },
  playbooks: { description: 'playbook steps', required: false },
  vagrantfile: { description: 'init --from Vagrantfile', required: false },
  network: { description: 'network connect and vm_network: bridge', required: false },
} as const satisfies { readonly [P in ToolPurpose]: { readonly description: string; readonly required: boolean } };

/** `setup` installs the tools of these purposes only for a project that needs them. */
export const projectPurposes: readonly ToolPurpose[] = ['debian', 'playbooks', 'vagrantfile'];

/** Any of these runs a Vagrantfile. */
export const rubies = ['ruby', '/opt/vagrant/embedded/bin/ruby'];

const openssh = { apt: ['openssh-client'], dnf: ['openssh-clients'], pacman: ['openssh'], brew: ['openssh'] } as const;

const programPackages = {
  'qemu-system-x86_64': {
    apt: ['qemu-system-x86'],
    dnf: ['qemu-system-x86-core'],
    pacman: ['qemu-system-x86'],
    brew: ['qemu'],
  },
  'qemu-system-aarch64': {
    apt: ['qemu-system-arm'],
    dnf: ['qemu-system-aarch64-core'],
    pacman: ['qemu-system-aarch64'],
    brew: ['qemu'],
  },
  'qemu-img': { apt: ['qemu-utils'], dnf: ['qemu-img'], pacman: ['qemu-img'], brew: ['qemu'] },
  ssh: openssh,
  'ssh-keygen': openssh,
  scp: openssh,
  // Packaged separately since QEMU 8.
  virtiofsd: { apt: ['virtiofsd', 'qemu-system-common'], dnf: ['virtiofsd'], pacman: ['virtiofsd'] },
  newuidmap: { apt: ['uidmap'], dnf: ['shadow-utils'], pacman: ['shadow'] },
  'ansible-playbook': { apt: ['ansible-core'], dnf: ['ansible-core'], pacman: ['ansible-core'], brew: ['ansible'] },
  ruby: { apt: ['ruby'], dnf: ['ruby'], pacman: ['ruby'], brew: ['ruby'] },
  xz: { apt: ['xz-utils'], dnf: ['xz'], pacman: ['xz'], brew: ['xz'] },
  zstd: { apt: ['zstd'], dnf: ['zstd'], pacman: ['zstd'], brew: ['zstd'] },
  ip: { apt: ['iproute2'], dnf: ['iproute'], pacman: ['iproute2'] },
} as const;

const firmwarePackages = {
  amd64: { apt: ['ovmf'], dnf: ['edk2-ovmf'], pacman: ['edk2-ovmf'], brew: ['qemu'] },
  arm64: { apt: ['qemu-efi-aarch64'], dnf: ['edk2-aarch64'], pacman: ['edk2-aarch64'], brew: ['qemu'] },
} as const;

export type PackagedTool = keyof typeof programPackages | 'UEFI firmware';

/** The recipes need apt. The debian recipe also needs an amd64 host. */
const recipeTools: readonly NeededTool[] = [
  { tool: 'mcopy', packages: ['mtools'], purpose: 'mini' },
  { tool: 'mke2fs', packages: ['e2fsprogs'], purpose: 'mini' },
  { tool: 'cpio', packages: ['cpio'], purpose: 'mini' },
  { tool: 'zstd', packages: ['zstd'], purpose: 'mini' },
  { tool: '/etc/ssl/certs/ca-certificates.crt', packages: ['ca-certificates'], purpose: 'mini' },
  { tool: 'mmdebstrap', packages: ['mmdebstrap'], purpose: 'debian' },
  {
    tool: '/usr/share/keyrings/debian-archive-keyring.gpg',
    packages: ['debian-archive-keyring'],
    purpose: 'debian',
  },
];

/** Non-root builds run in a user namespace with subordinate ids. */
const rootlessTools: readonly NeededTool[] = [{ tool: 'newuidmap', packages: ['uidmap'], purpose: 'debian' }];

/** Lists the required and optional tools for running native guests and guests of `guestArch`. */
export function neededTools(
  host: ToolHost,
  user: 'root' | 'ordinary',
  guestArch: Arch = host.arch,
): readonly NeededTool[] {
  const need = (tool: PackagedTool, purpose: ToolPurpose, arch = host.arch): NeededTool => ({
    tool,
    purpose,
    arch,
    packages: packageNames(tool, host, arch),
  });
  const recipes = host.manager === 'apt' ? [...recipeTools, ...(user === 'root' ? [] : rootlessTools)] : [];
  // virtiofsd before 1.13 needs subordinate ids.
  const shares = [need('virtiofsd', 'shares'), ...(user === 'root' ? [] : [need('newuidmap', 'shares')])];
  return [
    ...[...new Set([host.arch, guestArch])].flatMap((arch) => [
      need(emulatorName(arch), 'machines', arch),
      need('UEFI firmware', 'firmware', arch),
    ]),
    ...recipes.filter(({ purpose }) => purpose !== 'debian' || host.arch === 'amd64'),
    ...(['qemu-img', 'ssh', 'ssh-keygen', 'scp'] as const).map((tool) => need(tool, 'machines')),
    ...(host.platform === 'darwin' || host.manager === 'brew' ? [] : [...shares, need('ip', 'network')]),
    need('xz', 'compression'),
    need('zstd', 'compression'),
    need('ansible-playbook', 'playbooks'),
    need('ruby', 'vagrantfile'),
  ];
}

/** Names the package that provides a tool on this host, for `tool_missing`. */
export function packageAdvice(tool: PackagedTool, host: ToolHost, arch: Arch = host.arch): PackageAdvice {
  return { packages: packageNames(tool, host, arch).join(' or '), ...(arch !== host.arch && { foreignArch: arch }) };
}

function packageNames(tool: PackagedTool, host: ToolHost, arch: Arch): NeededTool['packages'] {
  // Fedora and RHEL share this name for the native emulator. RHEL has no other emulator.
  if (host.manager === 'dnf' && tool === emulatorName(host.arch)) return ['qemu-kvm-core'];
  const names: Partial<Record<PackageManager, NeededTool['packages']>> =
    tool === 'UEFI firmware' ? firmwarePackages[arch] : programPackages[tool];
  return names[host.manager ?? (host.platform === 'darwin' ? 'brew' : 'apt')] ?? [tool];
}

/** Prefers the distribution's package manager to Homebrew. */
export function detectPackageManager(
  platform: ToolHost['platform'],
  hasProgram: (name: string) => boolean,
): PackageManager | null {
  const managers: readonly PackageManager[] = platform === 'darwin' ? ['brew'] : ['apt', 'dnf', 'pacman', 'brew'];
  return managers.find((manager) => hasProgram(manager === 'apt' ? 'apt-get' : manager)) ?? null;
}

export function emulatorName(arch: Arch): 'qemu-system-x86_64' | 'qemu-system-aarch64' {
  return arch === 'amd64' ? 'qemu-system-x86_64' : 'qemu-system-aarch64';
}

/** Describes an errno code as a phrase that follows the path. */
export function describePathError(code: string): string {
  return pathErrors.get(code) ?? `cannot be used (${code})`;
}

const pathErrors: ReadonlyMap<string, string> = new Map([
  ['ENOENT', 'is not there'],
  ['ENOTDIR', 'has a path component that is not a directory'],
  ['EACCES', 'is not accessible to this user'],
  ['EPERM', 'is not accessible to this user'],
  ['EISDIR', 'is a directory'],
  ['ELOOP', 'has too many levels of symbolic links'],
  ['ENAMETOOLONG', 'is too long'],
  ['ETIMEDOUT', 'returned no data for a minute'],
]);
