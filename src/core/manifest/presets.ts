// The starter manifests that `paddock init` writes.
import { bytesPerUnit, formatSize } from '../spec/units.ts';
import type { ToolStep } from './project-tools.ts';

const presets = { web, single, meta: single, dual, trio, full };

const { MiB, GiB } = bytesPerUnit;

/** The values that fill a preset. They are written without quotes, so the caller validates them first. */
export interface PresetSettings {
  readonly image: string;
  readonly cpus: number;
  readonly memoryBytes: number;
  readonly rootDiskBytes: number;
  readonly dataDiskBytes: number;
  /** The first three octets of the subnet. */
  readonly network: string;
}
export const miniImage = 'local-mini';

/** The manifest that `init` writes. */
export function presetManifest(name: keyof typeof presets, settings: PresetSettings = settingsFor(miniImage)): string {
  return presets[name](settings);
}

/** Sizes that fit an image. Disks are sparse, so a generous size takes no space on the host. */
export function settingsFor(image: string, imageBytes = 0): PresetSettings {
  const common = { image, network: '10.10.10' };
  if (image === miniImage)
    return { ...common, cpus: 1, memoryBytes: 256 * MiB, rootDiskBytes: GiB, dataDiskBytes: GiB };
  const rootDiskBytes = Math.max(64, Math.ceil(imageBytes / GiB)) * GiB;
  return { ...common, cpus: 2, memoryBytes: 2 * GiB, rootDiskBytes, dataDiskBytes: 128 * GiB };
}

export interface ProjectSettings extends PresetSettings {
  /** Relative to the manifest. Null to share nothing. */
  readonly sharedDirectory: string | null;
  /** The node gets a copy of `sharedDirectory`, and mounts nothing. */
  readonly isPrivate: boolean;
  readonly guestDirs: readonly string[];
  readonly packages: readonly string[];
  readonly steps: readonly ToolStep[];
}

/** The manifest of `init dev`. `all.vars` has only what a node cannot have, and the image, which `--image` replaces there. */
export function projectManifest(settings: ProjectSettings): string {
  const { sharedDirectory, isPrivate, packages, steps } = settings;
  const isShared = sharedDirectory !== null && !isPrivate;
  const labVars = [
    imageVar(settings),
    ...(isShared ? [commented('node_admin_uid: host', 'the login user has your uid, and so owns your files')] : []),
    ...(steps.length === 0 ? [] : ['vm_provision:', ...steps.flatMap(stepLines)]),
  ];
  const nodeVars = [
    commented(`vm_packages: [${packages.join(', ')}]`, 'installed with apt or dnf'),
    ...sizeVars(settings),
    ...(sharedDirectory === null ? [] : devShareVars(sharedDirectory, settings)),
    commented('vm_login_shell: true', 'exec finds the same tools as a shell in the node'),
    commented('vm_auto_ports: true', 'a server that you start in the node answers on localhost'),
    commented('# vm_host_ports: [5432]', 'the node reaches these ports of your computer at host.paddock.internal'),
    '# vm_forward_agent: true',
  ];
  return `# One node for this project. After a change, run: paddock plan
all:
  vars:
    ${labVars.join('\n    ')}
  hosts:
    ${settings.network}.10:
      nodename: dev
      ${nodeVars.join('\n      ')}
`;
}

function stepLines({ name, purpose, lines }: ToolStep): readonly string[] {
  const command = lines.map((line) => `      ${line}`);
  return [commented(`  - name: ${name}`, purpose), '    hosts: dev', '    run: |', ...command];
}

function yamlPath(path: string): string {
  return /^[a-z._][\w./-]*$/iu.test(path) ? path : JSON.stringify(path);
}

function devShareVars(directory: string, { isPrivate, guestDirs }: ProjectSettings): readonly string[] {
  const purpose = "kept on the node's disk, apart from the host's copy";
  const entries = guestDirs.map(yamlPath);
  const isShort = entries.join(', ').length <= 40;
  const list = isShort
    ? [
        commented(
          `    ${entries.length === 0 ? '# guest_dirs: [node_modules]' : `guest_dirs: [${entries.join(', ')}]`}`,
          purpose,
        ),
      ]
    : [commented('    guest_dirs:', purpose), ...entries.map((entry) => `      - ${entry}`)];
  return [
    'vm_shares:',
    `  - host: ${/^\.[./]*$/u.test(directory) ? directory : JSON.stringify(directory)}`,
    '    guest: /src',
    isPrivate
      ? commented('    private: true', 'the node has its own copy; get its work with git fetch')
      : '    readonly: false',
    commented('    workdir: true', 'ssh and exec start in your current directory'),
    commented('    same_path: true', `also at its host path, so paths ${isPrivate ? '' : 'and Git worktrees '}work`),
    ...(isPrivate ? [] : [commented('    watch: true', 'servers in the node reload after your edits'), ...list]),
  ];
}

function commented(line: string, comment: string): string {
  return `${line.padEnd(27)} # ${comment}`;
}

function machineVars(settings: PresetSettings): string {
  return [imageVar(settings), ...sizeVars(settings)].join('\n    ');
}

function imageVar({ image }: PresetSettings): string {
  return commented(`vm_image: ${image}`, 'see: paddock image list');
}

function sizeVars({ cpus, memoryBytes, rootDiskBytes }: PresetSettings): readonly string[] {
  return [
    `vm_cpu: ${cpus}`,
    commented(`vm_mem: ${formatSize(memoryBytes)}`, 'a plain number is MiB'),
    commented(`vm_disk: ${rootDiskBytes / GiB}`, 'root disk; a plain number is GiB'),
    commented('vm_disks: []', 'data disks, for example [{ path: /data, size: 10, persistent: true }]'),
  ];
}

function web({ image, cpus, memoryBytes, rootDiskBytes, dataDiskBytes, network }: PresetSettings): string {
  return `# Two nodes that reach each other by name. After a change, run: paddock plan
all:
  vars:
    ${commented(`vm_image: ${image}`, 'see: paddock image list')}
    vm_cpu: ${cpus}
    vm_mem: ${formatSize(memoryBytes)}
    ${commented(`vm_disk: ${formatSize(rootDiskBytes)}`, 'the root disk, which takes space only as it fills')}
    ${commented('vm_disks: []', 'no data disk, unless a node lists its own')}
    ${commented('node_admin_username: dev', 'the login user, who can use sudo')}
  hosts:
    ${network}.10: { nodename: web }
    ${network}.11:
      nodename: db
      vm_disks: [{ path: /data, size: ${formatSize(dataDiskBytes)}, persistent: true }]   # destroy keeps it
`;
}

function single(settings: PresetSettings): string {
  return `# One node. After a change, run: paddock plan
all:
  vars:
    ${machineVars(settings)}
  children:
    lab:
      hosts:
        ${settings.network}.10: { nodename: meta }
`;
}

function dual(settings: PresetSettings): string {
  const { network, dataDiskBytes } = settings;
  return `# Two nodes. meta can ssh to node-1 by name.
all:
  vars:
    admin_ip: ${network}.10       # the control node
    ${machineVars(settings)}
  children:
    lab:
      hosts:
        ${network}.10:
          nodename: meta
          vm_disks: [{ path: /data, size: ${formatSize(dataDiskBytes)}, persistent: true }]   # destroy keeps it
        ${network}.11: { nodename: node-1 }
`;
}

function trio(settings: PresetSettings): string {
  const { network, dataDiskBytes } = settings;
  return `# A control node and two database nodes, pg-test-1 and pg-test-2.
all:
  vars:
    admin_ip: ${network}.10
    ${machineVars(settings)}
  children:
    infra:
      hosts:
        ${network}.10: { nodename: meta }
    pg-test:
      vars:
        pg_cluster: pg-test     # with pg_seq, names a node that has no nodename
        vm_disks: [{ path: /data, size: ${formatSize(dataDiskBytes)}, persistent: true }]
      hosts:
        ${network}.11: { pg_seq: 1 }
        ${network}.12: { pg_seq: 2 }
`;
}

function full(settings: PresetSettings): string {
  const { network, dataDiskBytes, memoryBytes } = settings;
  return `# Four nodes. The comments show the optional variables.
all:
  vars:
    admin_ip: ${network}.10       # the control node; by default the first host
    ${machineVars(settings)}
    # node_admin_username: dba  # login user of all nodes
    # vm_version: "9.6"         # newest build with this prefix, for an image such as el9
    # vm_arch: amd64            # native, amd64, arm64
    # vm_accel: tcg             # auto, kvm, hvf, tcg
    # vm_network: user          # user, bridge
    # vm_scale: 2               # multiplies CPUs and memory
    # vm_hosts: [{ address: ${network}.10, names: [app.lab] }]
  children:
    infra:
      hosts:
        ${network}.10:
          nodename: meta
          vm_protect: true      # recreate, destroy and purge refuse this node
          # vm_alias: [console.lab]
          # vm_ports: ["8080:80"]
    data:
      vars:
        vm_disks: [{ path: /data, size: ${formatSize(dataDiskBytes)}, fs: ext4, persistent: true }]
      hosts:
        ${network}.11: { nodename: node-1 }
        ${network}.12: { nodename: node-2, vm_mem: ${formatSize(Math.max(memoryBytes, 512 * MiB))} }
        ${network}.13:
          nodename: node-3
          # vm_shares: [{ host: ./src, guest: /src, readonly: true }]
          # vm_user_data: user-data.yml
    later:
      hosts:
        ${network}.14: { nodename: node-4, vm_skip: true }   # in the inventory, but not a VM
`;
}
