// A client and a server with a real sshd. Each has its own network and mount namespaces and an ordinary user whose home
// the other cannot read. The client has no QEMU. Nothing on the real host is changed. Needs root.
import { execFileSync, spawn } from 'node:child_process';
import * as fs from 'node:fs';
import { dirname, join } from 'node:path';
import { recordLab } from '../abandoned-labs.ts';
import { unpackPackage } from '../releases/built-package.ts';
import { checkout } from '../checkout.ts';
import { copyMiniImages, imageCache, prepareMiniImage } from '../images/mini-image.ts';
import { spawnCommand } from '../run-command.ts';
import { asUser } from '../hosts/test-host.ts';
import { until } from '../until.ts';
import { vmProcesses } from '../processes/vm-processes.ts';

export const serverAddress = '10.99.0.2';
const userIds = { client: 1701, server: 1702 };

/** `server` is direct, and `inner` is a port on the server's loopback interface behind the jump host `server`. */
const sshConfig = `Host server
  HostName ${serverAddress}
Host inner
  HostName 127.0.0.1
  Port 2222
  ProxyJump server
Host *
  User server
  HostKeyAlias the-server
  StrictHostKeyChecking yes
`;

export type RemoteHosts = Awaited<ReturnType<typeof openRemoteHosts>>;

/** With `packaged`, the client runs the unpacked archive of `npm run package`, and the server has no Node.js. */
export async function openRemoteHosts({ packaged = false } = {}) {
  const cache = prepareMiniImage();
  // Each side gets its own /tmp and /run, which may hide the checkout. Everything that a side runs is copied here.
  const folder = fs.mkdtempSync('/var/tmp/paddock-remote-');
  recordLab(folder);
  fs.chmodSync(folder, 0o755);
  const homes = { client: join(folder, "client's home"), server: join(folder, "server's home") };
  const bin = join(folder, 'bin');
  const node = join(bin, 'node');
  const hostKey = join(folder, 'host-key');
  const sshdRoot = join(folder, 'sshd');
  fs.cpSync(unpackSshd(), sshdRoot, { recursive: true, verbatimSymlinks: true });
  fs.mkdirSync(bin);
  fs.writeFileSync(node, '');
  const executable = packaged ? installPackage(folder) : installCheckout(folder);
  for (const name of ['paddock', 'paddock-inventory', 'git-remote-paddock'])
    fs.symlinkSync(executable(name), join(bin, name));
  writeAccounts(folder, homes);
  writeHomes({ homes, hostKey });
  if (!packaged) fs.symlinkSync(node, join(homes.server, '.local/bin/node'));
  copyMiniImages(cache, join(homes.server, '.cache', 'paddock'));
  for (const side of ['client', 'server']) {
    execFileSync('chown', ['-R', `${userIds[side]}:${userIds[side]}`, homes[side]]);
    fs.chmodSync(homes[side], 0o700);
  }

  const programs = (pattern) =>
    fs.readdirSync('/usr/bin').flatMap((name) => (pattern.test(name) ? `/usr/bin/${name}` : []));
  const client = await openSide(folder, 'client', programs(/^qemu/u));
  const server = await openSide(folder, 'server', [process.execPath, ...programs(/^(node|nodejs|ansible.*)$/u)]);
  const inSide = (side, script) => execFileSync(side.enter[0], [...side.enter.slice(1), 'sh', '-c', script]);
  inSide(client, `ip link add name v0 type veth peer name v1 netns ${server.pid}`);
  inSide(client, 'ip address add 10.99.0.1/24 dev v0 && ip link set v0 up');
  inSide(server, `ip address add ${serverAddress}/24 dev v1 && ip link set v1 up`);

  const env = { PATH: `${bin}:/usr/bin:/bin`, HOME: homes.client, LANG: 'C.UTF-8', TERM: 'xterm', SHELL: '/bin/bash' };
  const asClient = [...client.enter, ...asUser(userIds.client)];
  const project = join(homes.client, 'my "project"');
  const start = (argv, options = {}) =>
    spawnCommand([...asClient, 'env', '-C', options.cwd ?? project, ...argv], {
      ...options,
      cwd: '/',
      env: { ...env, ...options.env },
    });
  const sshdProcesses = () => processesOf(server).filter(({ name }) => name.startsWith('sshd'));
  const hosts = {
    ...{ folder, homes, project, env, start },
    /** The command prefix that runs a program as the client's user. */
    asClient,
    /** Writes a file of the client's user. A relative path is in the project. */
    write(path, contents) {
      const file = path.startsWith('/') ? path : join(project, path);
      const script = 'mkdir -p "$(dirname "$0")" && cat >"$0"';
      execFileSync(asClient[0], [...asClient.slice(1), 'sh', '-c', script, file], { input: contents });
    },
    /** Runs a shell command as the server's user, and returns its output. */
    onServer: (script) =>
      execFileSync(
        server.enter[0],
        [...server.enter.slice(1), ...asUser(userIds.server), 'sh', '-c', `cd && ${script}`],
        {
          encoding: 'utf8',
          env: { PATH: '/usr/bin:/bin', HOME: homes.server },
        },
      ),
    vms: () => vmProcesses(folder),
    workers: () => processesOf(server).filter(({ argv }) => argv.includes('remote-worker.cjs')),
    /** Ends every SSH connection, as a reset on the network does. */
    cut(side: 'client' | 'server' = 'server') {
      const sessions = sshdProcesses().filter(({ argv }) => !argv.includes('[listener]'));
      kill(side === 'server' ? sessions : processesOf(client).filter(({ name }) => name === 'ssh'));
    },
    /** Drops every packet, so that neither side learns of it. */
    setLink(state: 'up' | 'down') {
      inSide(server, `ip link set v1 ${state}`);
      // An address lookup that began while the link was down would fail the next connection.
      if (state === 'up') inSide(client, 'ip neighbour flush dev v0');
    },
    async startSshd() {
      const [first, ...rest] = [...server.enter, ...sshdArgv(sshdRoot, hostKey)];
      execFileSync(first, rest, {
        stdio: 'inherit',
        env: { PATH: '/usr/bin:/bin', LD_LIBRARY_PATH: libraryPath(sshdRoot) },
      });
      await until('sshd to listen', () => sshdProcesses().some(({ argv }) => argv.includes('[listener]')));
    },
    async stopSshd() {
      kill(sshdProcesses());
      await until('sshd to exit', () => sshdProcesses().length === 0);
    },
    /** Takes effect when sshd starts again. Returns a function that restores the old key. */
    replaceHostKey() {
      const old = fs.readFileSync(hostKey);
      for (const file of [hostKey, `${hostKey}.pub`]) fs.rmSync(file);
      createKey(hostKey);
      fs.rmSync(`${hostKey}.pub`);
      return () => fs.writeFileSync(hostKey, old);
    },
    async close() {
      const all = () => [...processesOf(client), ...processesOf(server)];
      await until('the processes of both sides to end', () => kill(all()) === 0);
      fs.rmSync(folder, { recursive: true, force: true });
    },
  };
  hosts.write('.keep', '');
  await hosts.startSshd();
  return hosts;
}

function installCheckout(folder) {
  for (const part of ['dist', 'qemu', 'ansible', 'vagrant', 'package.json'])
    fs.cpSync(join(checkout, part), join(folder, 'paddock', part), { recursive: true });
  return (name) => `../paddock/dist/${name}.cjs`;
}

function installPackage(folder) {
  const { prefix } = unpackPackage(join(folder, 'my tools'));
  return (name) => join(prefix, 'bin', name);
}

export function unpackSshd() {
  const root = join(dirname(imageCache), 'sshd');
  const script = join(checkout, 'test', 'lab', 'remote', 'unpack-sshd.sh');
  if (!fs.existsSync(root)) execFileSync('flock', [`${root}.lock`, 'sh', script, root], { stdio: 'inherit' });
  return root;
}

function libraryPath(root) {
  const triplet = `${process.arch === 'arm64' ? 'aarch64' : 'x86_64'}-linux-gnu`;
  return ['usr/lib', 'lib'].map((directory) => join(root, directory, triplet)).join(':');
}

function sshdArgv(root, hostKey) {
  const helpers = { SshdSessionPath: 'sshd-session', SshdAuthPath: 'sshd-auth' };
  const options = [
    ...[`HostKey=${hostKey}`, `ListenAddress=${serverAddress}:22`, 'ListenAddress=127.0.0.1:2222'],
    ...['PidFile=none', 'UsePAM=no', 'StrictModes=no', 'PasswordAuthentication=no'],
    ...Object.entries(helpers)
      .map(([option, name]) => [option, join(root, 'usr/lib/openssh', name)])
      .flatMap(([option, path]) => (fs.existsSync(path) ? `${option}=${path}` : [])),
  ];
  return [join(root, 'usr/sbin/sshd'), '-f', '/dev/null', ...options.flatMap((option) => ['-o', option])];
}

function writeAccounts(folder, homes) {
  const lines = {
    passwd: [
      ...Object.entries(userIds).map(([name, id]) => `${name}:*:${id}:${id}::${homes[name]}:/bin/bash`),
      'sshd:*:1703:1703::/run/sshd:/usr/sbin/nologin',
    ],
    group: Object.entries(userIds).map(([name, id]) => `${name}:x:${id}:`),
  };
  for (const [name, added] of Object.entries(lines))
    fs.writeFileSync(join(folder, name), `${added.join('\n')}\n${fs.readFileSync(`/etc/${name}`, 'utf8')}`);
}

function writeHomes({ homes, hostKey }) {
  for (const directory of [join(homes.client, '.ssh'), join(homes.server, '.ssh'), join(homes.server, '.local/bin')])
    fs.mkdirSync(directory, { recursive: true, mode: 0o700 });
  fs.writeFileSync(join(homes.server, '.ssh/authorized_keys'), createKey(join(homes.client, '.ssh/id_ed25519')));
  fs.writeFileSync(join(homes.client, '.ssh/known_hosts'), `the-server ${createKey(hostKey)}`);
  fs.writeFileSync(join(homes.client, '.ssh/config'), sshConfig, { mode: 0o600 });
}

/** Returns the public key. */
function createKey(file) {
  execFileSync('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-C', '', '-f', file]);
  return fs.readFileSync(`${file}.pub`, 'utf8');
}

/** `hidden` lists the programs that the side lacks. */
async function openSide(folder, name, hidden) {
  const script = `set -e; folder=$1; ready=$2; node=$3; shift 3
    ip link set lo up
    mount --bind "$node" "$folder/bin/node"
    for file in passwd group; do mount --bind "$folder/$file" "/etc/$file"; done
    for program in "$@"; do mount --bind /dev/null "$program"; done
    mount -t tmpfs none /tmp; mount -t tmpfs -o mode=755 none /run; mkdir /run/sshd
    touch "$ready"; exec cat`;
  const ready = join(folder, `${name}.ready`);
  const argv = ['--net', '--mount', 'sh', '-c', script, 'sh', folder, ready, process.execPath, ...hidden];
  const { pid } = spawn('unshare', argv, { stdio: ['pipe', 'ignore', 'inherit'] });
  await until(`the namespaces of the ${name}`, () => fs.existsSync(ready), 20_000);
  return {
    pid,
    network: fs.readlinkSync(`/proc/${pid}/ns/net`),
    enter: ['nsenter', '--target', String(pid), '--net', '--mount'],
  };
}

/** The processes in the network namespace of a side, all of which the test has started. */
function processesOf({ network }) {
  return fs.readdirSync('/proc').flatMap((pid) => {
    try {
      if (!/^\d+$/u.test(pid) || fs.readlinkSync(`/proc/${pid}/ns/net`) !== network) return [];
      const read = (file) => fs.readFileSync(`/proc/${pid}/${file}`, 'utf8').trim();
      return [{ pid: Number(pid), name: read('comm'), argv: read('cmdline') }];
    } catch {
      return [];
    }
  });
}

/** Returns the number of processes. */
function kill(processes) {
  for (const { pid } of processes) {
    try {
      process.kill(pid, 'SIGKILL');
    } catch {
      // The process has already exited.
    }
  }
  return processes.length;
}
