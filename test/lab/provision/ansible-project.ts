import { execFileSync } from 'node:child_process';
import { appendFileSync, existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { checkout } from '../checkout.ts';
import { prepareCondaPackage } from '../packages/conda-package.ts';
import type { Lab } from '../open-lab.ts';
import { spawnCommand } from '../run-command.ts';
import { until } from '../until.ts';

export const ansibleScripts = join(checkout, 'ansible');

/** Writes text as it is, and other values as JSON. */
export function writeProject(directory: string, files: object): void {
  for (const [name, value] of Object.entries(files)) {
    const text = typeof value === 'string' ? value : JSON.stringify(value);
    mkdirSync(dirname(join(directory, name)), { recursive: true });
    writeFileSync(join(directory, name), text, { mode: text.startsWith('#!') ? 0o755 : 0o644 });
  }
}

/** Adds the lines that the warning about a missing fact or variable prints to the file that it names. Returns the file's name. */
export function pasteFacts(project: string, output: string): string {
  const [, name, lines] = /add th.*? (\S+)\. The values .*\n((?:ansible_facts:\n)?.*)/u.exec(output);
  mkdirSync(dirname(join(project, name)), { recursive: true });
  appendFileSync(join(project, name), `${lines}\n`);
  return name;
}

export const ansibleVersions = ['installed', 'current'] as const;
export const allAnsibleVersions = [...ansibleVersions, 'unstable'] as const;

/** The variables that select an Ansible. All versions get the collections of the current one. */
export function ansibleEnvironment(version: (typeof allAnsibleVersions)[number]) {
  const currentBin = prepareCondaPackage('ansible', '13.4');
  const python = join(currentBin, 'python');
  const bin = version === 'unstable' ? prepareUnstableAnsible(python) : currentBin;
  const findPackages = ['-c', 'import site; print(site.getsitepackages()[0], end="")'];
  return {
    PATH: version === 'installed' ? process.env['PATH'] : `${bin}:${process.env['PATH']}`,
    ANSIBLE_COLLECTIONS_PATH: execFileSync(python, findPackages, { encoding: 'utf8' }),
  };
}

/** The variables that select the installed Ansible with Debian's Mitogen. */
export function mitogenEnvironment() {
  return {
    ...ansibleEnvironment('installed'),
    ANSIBLE_STRATEGY: 'mitogen_linear',
    ANSIBLE_STRATEGY_PLUGINS: '/usr/lib/python3/dist-packages/ansible_mitogen/plugins/strategy',
  };
}

/** Unpacks Debian unstable's ansible-core into `.cache`, once. Returns the directory of its programs. */
function prepareUnstableAnsible(python: string): string {
  const root = join(checkout, '.cache', 'ansible-unstable');
  const script = join(checkout, 'test', 'lab', 'provision', 'unpack-unstable-ansible.sh');
  if (!existsSync(root)) execFileSync('flock', [`${root}.lock`, 'sh', script, root, python], { timeout: 15 * 60_000 });
  return join(root, 'bin');
}

const listener = `require('net').createServer((socket) => {
  require('fs').appendFileSync(process.argv[1], socket.localAddress + '\\n');
  socket.destroy();
}).listen(22, '0.0.0.0', () => console.log('ready'))`;

/** In the lab's network namespace, answers on port 22 of the controller, the inventory addresses and 192.0.2.0/24. */
export async function openRealServers({ enterNetwork, folder }: Lab) {
  const [enter, ...namespace] = enterNetwork;
  if (enter === undefined) throw new Error('the lab needs isolateNetwork');
  for (const subnet of ['192.0.2.0/24', '10.10.10.0/24'])
    execFileSync(enter, [...namespace, 'ip', 'route', 'add', 'local', subnet, 'dev', 'lo']);
  const log = join(folder, 'dialed');
  writeFileSync(log, '');
  const options = { cwd: folder, env: process.env, timeoutMs: 60 * 60_000 };
  const server = spawnCommand([...enterNetwork, process.execPath, '-e', listener, log], options);
  await until('the listener', () => server.stdout() !== '');
  return {
    /** The addresses that were dialed since the last call. */
    takeDialed() {
      const addresses = readFileSync(log, 'utf8').split('\n').slice(0, -1);
      writeFileSync(log, '');
      return addresses;
    },
    close: () => server.child.kill(),
  };
}
