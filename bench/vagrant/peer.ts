import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  copyFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { labPaths } from '../../src/core/state/paths.ts';
import { checkout } from '../../test/lab/checkout.ts';
import type { Lab } from '../../test/lab/open-lab.ts';
import { spawnCommand } from '../../test/lab/run-command.ts';
import { until } from '../../test/lab/until.ts';
import type { Runner } from '../labs.ts';

/** A Vagrant project with its own libvirtd. */
export interface VagrantPeer extends Runner {
  /** Ends libvirtd and the VM. Their files are deleted when this process exits. */
  readonly close: () => Promise<void>;
}

const sources = join(checkout, 'bench', 'vagrant');
const systemPath = '/usr/sbin:/usr/bin:/sbin:/bin';

/**
 * Prepares Vagrant to boot a new copy of the lab's running node. The copy's two NICs use libvirt's bridges, and it lacks
 * the spare CPU and memory slots of the original.
 */
export async function openVagrant(lab: Lab): Promise<VagrantPeer> {
  const directory = mkdtempSync('/tmp/paddock-vagrant-');
  process.once('exit', () => {
    rmSync(directory, { recursive: true, force: true });
  });
  writeProject(directory, describeGuest(lab));
  const env = {
    PATH: systemPath,
    HOME: directory,
    LANG: 'C.UTF-8',
    LIBVIRT_DEFAULT_URI: 'qemu:///system',
    VAGRANT_DEFAULT_PROVIDER: 'libvirt',
    VAGRANT_CHECKPOINT_DISABLE: '1',
  };
  const namespaces = ['--mount', '--net', '--pid', '--mount-proc', '--kill-child'];
  const holder = spawn('unshare', [...namespaces, 'sh', join(sources, 'libvirtd.sh')], {
    cwd: directory,
    env,
    stdio: ['pipe', 'ignore', 'inherit'],
  });
  const ended = once(holder, 'exit');
  const close = async (): Promise<void> => {
    holder.stdin.end();
    await ended;
  };
  try {
    await until('libvirtd', () => {
      if (holder.exitCode !== null) throw new Error('the private libvirtd did not start');
      return existsSync(join(directory, 'ready'));
    });
  } catch (error) {
    holder.kill('SIGKILL');
    throw error;
  }
  const pid = String(holder.pid);
  const enter = ['--target', pid, '--mount', '--net', `--pid=/proc/${pid}/ns/pid_for_children`, '--wd'];
  return {
    run: (args, options) =>
      spawnCommand(['nsenter', ...enter, 'vagrant', ...args], { ...options, cwd: directory, env }).finished,
    close,
  };
}

/** The reason why the peer cannot run on this host, or null. */
export function vagrantSkipReason(): string | null {
  if (process.getuid?.() !== 0 || process.arch !== 'x64') return 'it needs root on x86-64';
  const missing = Object.entries({
    vagrant: '/usr/bin/vagrant',
    'vagrant-libvirt': '/usr/share/vagrant-plugins/plugins.d/vagrant-libvirt.json',
    'libvirt-daemon': '/usr/sbin/libvirtd',
    'libvirt-clients': '/usr/bin/virsh',
    'dnsmasq-base': '/usr/sbin/dnsmasq',
    iptables: '/usr/sbin/iptables',
  }).flatMap(([name, file]) => (existsSync(file) ? [] : [name]));
  return missing.length === 0 ? null : `it needs the Debian packages ${missing.join(', ')}`;
}

/** Reads the hardware from QEMU's arguments, so that the copy follows Paddock's choices for this host. */
function describeGuest(lab: Lab) {
  const [vm] = lab.vms();
  const { nodes, lab: labRecord } = lab.state();
  const { spec, folder, image } = nodes[vm.name];
  const argv = readFileSync(`/proc/${vm.pid}/cmdline`, 'utf8').split('\0');
  const option = (name: string) => argv[argv.indexOf(name) + 1];
  const mac = (device: string) => JSON.parse(argv.find((word) => word.includes(`"id":"${device}"`))).mac;
  return {
    image: image.path,
    seed: join(lab.home, labPaths.seed(folder)),
    loginKey: join(lab.home, labPaths.loginKey),
    user: labRecord.envelope.user,
    driver: option('-accel').startsWith('kvm') ? 'kvm' : 'qemu',
    machine: option('-machine').split(',')[0],
    cpu: option('-cpu'),
    cpus: spec.cpus,
    memoryMiB: spec.memoryBytes / 2 ** 20,
    diskGiB: spec.rootDiskBytes / 2 ** 30,
    address: spec.address,
    managementMac: mac('nic-management'),
    privateMac: mac('nic-private'),
  };
}

function writeProject(directory: string, guest: ReturnType<typeof describeGuest>): void {
  copyFileSync(join(sources, 'Vagrantfile'), join(directory, 'Vagrantfile'));
  writeFileSync(join(directory, 'guest.json'), JSON.stringify(guest));

  const pool = join(directory, 'pool');
  mkdirSync(pool);
  // With a volume of this name in the pool, `up` does not upload the box. Paddock's image is cached too.
  const volume = join(pool, 'bench_vagrant_box_image_1_box.img');
  copyFileSync(guest.image, volume);
  execFileSync('sync', [volume]);
  // A raw disk would prevent snapshots.
  execFileSync('qemu-img', ['convert', '-f', 'raw', '-O', 'qcow2', guest.seed, join(pool, 'seed.qcow2')]);

  const box = join(directory, '.vagrant.d', 'boxes', 'bench', '1', 'libvirt');
  mkdirSync(box, { recursive: true });
  symlinkSync(volume, join(box, 'box.img'));
  const metadata = { provider: 'libvirt', format: 'qcow2', virtual_size: guest.diskGiB };
  writeFileSync(join(box, 'metadata.json'), JSON.stringify(metadata));
}
