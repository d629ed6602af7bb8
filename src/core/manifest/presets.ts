// The starter manifests that `paddock init` writes.
import { bytesPerUnit, formatSize } from '../spec/units.ts';
import { userNamePattern } from './value-readers.ts';

const presets = { web, single, meta: single, dual, trio, full } as const;

export type PresetName = keyof typeof presets;

const { MiB, GiB } = bytesPerUnit;

export const presetNames = Object.keys(presets) as readonly PresetName[];

/** `dev` describes the caller's checkout, so `projectManifest` writes it. */
export const initPresets: readonly string[] = ['dev', ...presetNames];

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
export function presetManifest(name: PresetName, settings: PresetSettings = settingsFor(miniImage)): string {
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

/** Half of the host, up to 4 CPUs and 4 GiB. */
export function sizesForHost(cpus: number, memoryBytes: number): Pick<PresetSettings, 'cpus' | 'memoryBytes'> {
  const halve = (value: number, max: number): number => Math.min(max, Math.max(1, Math.floor(value / 2)));
  const stepBytes = 512 * MiB;
  return { cpus: halve(cpus, 4), memoryBytes: halve(memoryBytes / stepBytes, 8) * stepBytes };
}

export interface ProjectSettings extends PresetSettings {
  /** The name of the host's user, which may be unusable in a guest. */
  readonly user: string;
  /** Relative to the manifest. Null to share nothing. */
  readonly sharedDirectory: string | null;
  readonly guestDirs: readonly string[];
}

/** Images have these accounts, with a home or a shell that allows no login. */
const systemAccountPattern =
  /^(?:_.*|systemd-.*|adm|backup|bin|chrony|daemon|dbus|ftp|games|halt|irc|list|lp|lxd|mail|man|messagebus|news|nobody|operator|proxy|shutdown|sshd|sync|sys|syslog|tss|uucp|uuidd|www-data)$/u;

/** The manifest of `init dev`. */
export function projectManifest({ user, sharedDirectory, guestDirs, ...settings }: ProjectSettings): string {
  const vars = [machineVars(settings)];
  const login = guestUserName(user);
  if (login !== null) vars.push(`node_admin_username: ${JSON.stringify(login)}`);
  if (sharedDirectory !== null) vars.push(...devShareVars(sharedDirectory, guestDirs));
  vars.push(commented('vm_login_shell: true', 'exec finds the same tools as a shell in the node'));
  return `# One node for this project. After a change, run: paddock plan
all:
  vars:
    ${vars.join('\n    ')}
    # vm_ports: ["3000:localhost:3000"]
    ${commented('# vm_host_ports: [5432]', 'the node reaches these ports of your computer at host.paddock.internal')}
    # vm_forward_agent: true
  hosts:
    ${settings.network}.10: { nodename: dev }
`;
}

/** The nearest name that every image accepts, such as `john-doe` for `John.Doe`. Null if there is none. */
export function guestUserName(hostUser: string): string | null {
  // A directory service writes DOMAIN\name or name@domain.
  const account = hostUser.replace(/^.*\\|@.*$/gu, '');
  const unaccented = account.normalize('NFD').replaceAll(/\p{M}/gu, '');
  const name = unaccented.toLowerCase().replaceAll(/[. ]/gu, '-');
  return userNamePattern.test(name) && !systemAccountPattern.test(name) ? name : null;
}

function devShareVars(directory: string, guestDirs: readonly string[]): readonly string[] {
  const purpose = "kept on the node's disk, apart from the host's copy";
  const entries = guestDirs.map((path) => (/^[a-z.][\w./-]*$/iu.test(path) ? path : JSON.stringify(path)));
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
    commented('node_admin_uid: host', 'the login user has your uid, and so owns your files'),
    'vm_shares:',
    `  - host: ${/^\.[./]*$/u.test(directory) ? directory : JSON.stringify(directory)}`,
    '    guest: /src',
    '    readonly: false',
    commented('    workdir: true', 'ssh and exec start in your current directory'),
    commented('    same_path: true', 'also at its host path, so paths and Git worktrees work'),
    commented('    watch: true', 'your edits raise file events in the node'),
    ...list,
  ];
}

function commented(line: string, comment: string): string {
  return `${line.padEnd(27)} # ${comment}`;
}

function machineVars({ image, cpus, memoryBytes, rootDiskBytes }: PresetSettings): string {
  return [
    commented(`vm_image: ${image}`, 'see: paddock image list'),
    `vm_cpu: ${cpus}`,
    commented(`vm_mem: ${formatSize(memoryBytes)}`, 'a plain number is MiB'),
    commented(`vm_disk: ${rootDiskBytes / GiB}`, 'root disk; a plain number is GiB'),
    commented('vm_disks: []', 'data disks, for example [{ path: /data, size: 10, persistent: true }]'),
  ].join('\n    ');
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
