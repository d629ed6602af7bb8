// Random edits of a manifest. Each leaves the manifest valid, but the host or the lab may be unable to follow it.

/** Returns one of the values. */
export type Pick = <Value>(values: readonly Value[]) => Value;

const diskNames = ['/data', '/log', 'osd', 'wal'];

const newDisk = (name: string, persistent: boolean) => ({
  ...(name.startsWith('/') ? { path: name } : { name, fs: 'none' }),
  size: '20MiB',
  persistent,
});

const newNode = (nodename: string, octet: number) => ({
  nodename,
  octet,
  vm_disk: '20MiB',
  vm_disks: [newDisk('/data', nodename === 'db'), newDisk('osd', nodename !== 'db')],
});

export function initialManifest() {
  return {
    subnet: '10.10.10',
    vars: { vm_image: 'local-base', vm_cpu: 1, vm_mem: '256MiB', vm_provision: [] },
    nodes: [newNode('db', 10), newNode('web', 11)],
  };
}

export function inventoryOf({ subnet, vars, nodes, control }) {
  const admin = nodes.find(({ nodename }) => nodename === control);
  return {
    vars: { ...vars, admin_ip: admin && `${subnet}.${admin.octet}` },
    hosts: Object.fromEntries(nodes.map(({ octet, ...node }) => [`${subnet}.${octet}`, node])),
  };
}

/** Edits the manifest in place, and describes the edit. */
export function applyEdit(lab, name: string, pick: Pick): string {
  const node = pick(lab.nodes);
  edits[name]({ lab, node, disk: pick(node.vm_disks) ?? newDisk('/absent', false), pick });
  return `${name} (${node.nodename})`;
}

/** Gives the key one of the values that it does not have. */
function change(owner, key: string, values, pick: Pick): void {
  owner[key] = pick(values.filter((value) => JSON.stringify(value) !== JSON.stringify(owner[key])));
}

function onNode(key: string, ...values) {
  return ({ node, pick }) => change(node, key, values, pick);
}

function onLab(key: string, ...values) {
  return ({ lab, pick }) => change(lab.vars, key, values, pick);
}

function resize(owner, key: string, deltaMiB: number): void {
  owner[key] = `${Math.max(16, Number.parseInt(owner[key]) + deltaMiB)}MiB`;
}

const unused = ({ nodes }, key: string, values) => values.filter((value) => nodes.every((node) => node[key] !== value));
const freeOctets = (lab) => unused(lab, 'octet', [10, 11, 12, 13]);
const freeNames = (lab) => unused(lab, 'nodename', ['db', 'web', 'app', 'mq']);
const share = (host: string, readonly = false) => [{ host, guest: '/src', readonly }];

const edits = {
  cpus: onNode('vm_cpu', undefined, 2),
  memory: onNode('vm_mem', undefined, '384MiB'),
  tooMuchMemory: onNode('vm_mem', '4TiB', '3TiB'),
  image: onNode('vm_image', undefined, 'local-other'),
  unknownImage: onNode('vm_image', 'local-absent', 'local-gone'),
  userData: onNode('vm_user_data', undefined, 'user-data.yml'),
  shares: onNode('vm_shares', undefined, share('./shared'), share('./shared', true)),
  missingShare: onNode('vm_shares', share('./absent'), share('./absent', true)),
  ports: onNode('vm_ports', undefined, ['auto:80'], ['auto:localhost:80']),
  loginShell: onNode('vm_login_shell', undefined, true),
  autoPorts: onNode('vm_auto_ports', undefined, true),
  agent: onNode('vm_forward_agent', undefined, true),
  protection: onNode('vm_protect', true, false),
  interfaceName: onNode('vm_interface', undefined, 'eth1'),
  internet: onNode('vm_internet', undefined, false, ['a.test'], ['a.test', 'b.test']),
  defaultRoute: onNode('vm_default_route', undefined, 'inventory', 'management'),
  hostPorts: onNode('vm_host_ports', undefined, [5432], [5432, 6379], 'all'),
  sshPort: onNode('vm_ssh_port', undefined, 2222, 2200),
  rootLogin: onNode('vm_root_login', undefined, true),
  packages: onNode('vm_packages', undefined, ['git']),
  timezone: onNode('vm_timezone', undefined, 'Europe/Berlin'),
  defaultImage: onLab('vm_image', 'local-base', 'local-other'),
  user: onLab('node_admin_username', undefined, 'operator1'),
  domain: onLab('vm_domain', undefined, 'lab.test'),
  mtu: onLab('vm_mtu', undefined, 9000),
  subnet: ({ lab, pick }) => change(lab, 'subnet', ['10.10.10', '10.10.20'], pick),
  control: ({ lab, node }) => Object.assign(lab, { control: node.nodename }),
  address: ({ lab, node, pick }) => change(node, 'octet', freeOctets(lab), pick),
  rename: ({ lab, node, pick }) => change(node, 'nodename', freeNames(lab), pick),
  growRoot: ({ node }) => resize(node, 'vm_disk', 4),
  shrinkRoot: ({ node }) => resize(node, 'vm_disk', -4),
  growDisk: ({ disk }) => resize(disk, 'size', 4),
  shrinkDisk: ({ disk }) => resize(disk, 'size', -4),
  persistence: ({ disk, pick }) => change(disk, 'persistent', [true, false], pick),
  fileSystem: ({ disk, pick }) => disk.path && change(disk, 'fs', [undefined, 'ext4'], pick),
  mountOptions: ({ disk, pick }) => disk.path && change(disk, 'options', [undefined, ['noatime']], pick),
  diskOrder: ({ node }) => node.vm_disks.reverse(),
  removeDisk: ({ node, disk }) => node.vm_disks.splice(node.vm_disks.indexOf(disk), 1),
  addDisk({ node, pick }) {
    const name = pick(diskNames.filter((each) => node.vm_disks.every((disk) => (disk.path ?? disk.name) !== each)));
    if (name !== undefined) node.vm_disks.push(newDisk(name, pick([true, false])));
  },
  nics({ lab, node, pick }) {
    const taken = lab.nodes.map(({ vm_nics }) => vm_nics?.[0].address);
    const address = [2, 3, 4, 5].map((octet) => `192.168.1.${octet}/28`).find((each) => !taken.includes(each));
    change(node, 'vm_nics', [undefined, [{ network: 'dmz', address }]], pick);
  },
  serverAddresses({ lab, node, pick }) {
    const taken = lab.nodes.map(({ vm_server_addresses }) => vm_server_addresses?.[0]);
    const free = [1, 2, 3, 4].filter((number) => !taken.includes(`203.0.113.${number}`));
    const lists = free.map((number) => [`203.0.113.${number}`, `2001:db8::${number}`]);
    change(node, 'vm_server_addresses', [undefined, ...lists], pick);
  },
  moveAlias({ lab, node }) {
    for (const each of lab.nodes) each.vm_alias = each === node ? ['primary.lab'] : undefined;
  },
  swapAddresses({ lab: { nodes }, node }) {
    [node.octet, nodes[0].octet] = [nodes[0].octet, node.octet];
  },
  addStep({ lab }) {
    const steps = lab.vars.vm_provision;
    steps.push({ name: `step-${steps.length}`, run: `echo ${steps.length}` });
  },
  addNode({ lab, pick }) {
    if (lab.nodes.length < 3) lab.nodes.push(newNode(pick(freeNames(lab)), pick(freeOctets(lab))));
  },
  removeNode({ lab, node }) {
    if (lab.nodes.length > 1) lab.nodes.splice(lab.nodes.indexOf(node), 1);
  },
};

/** A name that is repeated is drawn more often. */
export const editNames = [
  ...Object.keys(edits),
  ...['addDisk', 'addDisk', 'addDisk', 'removeDisk', 'removeDisk', 'addNode', 'moveAlias', 'cpus'],
];

/** The edits that the host cannot follow. */
export const impossibleEdits = ['tooMuchMemory', 'unknownImage', 'missingShare'];
