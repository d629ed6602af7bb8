/** @module-tag root */
// Follows docs/develop.md as an ordinary user with an empty home, with the Ubuntu stand-in as u24.
import { execFileSync } from 'node:child_process';
import { cpSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { parse, stringify } from 'yaml';
import { temporaryDirectory } from '../fakes/temporary-directory.ts';
import { prepareCondaPackage } from '../lab/conda-package.ts';
import { prepareDebianImage } from '../lab/debian-image.ts';
import { openTerminal } from '../lab/in-terminal.ts';
import { codeBlocks, openReader } from '../lab/manual-reader.ts';
import { startPackageProxy } from '../lab/packages/package-proxy.ts';
import { unpackSshd } from '../lab/remote-hosts.ts';
import { spawnCommand } from '../lab/run-command.ts';
import { stockImage } from '../lab/stock-image.ts';
import { publishImage } from './publish.ts';

const page = 'docs/develop.md';
const timeoutMs = 90 * 60_000;

/** The WebSocket is silent for ten minutes between its two messages. */
const webClient = `
const paths = Array.from({ length: 100 }, (_, index) => '/' + index);
const replies = await Promise.all(paths.map(async (path) => (await fetch('http://127.0.0.1:3000' + path)).text()));
console.log(replies.join() === paths.join());
const socket = new WebSocket('ws://127.0.0.1:3000');
socket.onopen = () => { socket.send('first'); setTimeout(() => socket.send('last'), 600_000); };
socket.onmessage = ({ data }) => { console.log(data); if (data === 'last') process.exit(0); };
socket.onclose = () => process.exit(1);`;

test('a developer follows the page', { timeout: timeoutMs }, async () => {
  prepareDebianImage();
  const reader = await openReader({
    project: 'shop',
    directories: { shop: createProject(), sshd: unpackSshd() },
    isolateNetwork: true,
  });
  const { lab, cwd, env, run, follow } = reader;
  const enter = [...lab.enterNetwork, ...lab.enterHost];
  cpSync(join(prepareCondaPackage('docker-cli', '29'), 'docker'), join(lab.folder, 'prefix/bin/docker'), {
    dereference: true,
  });
  await startGitServer(reader);

  const PADDOCK_MIRROR = await publishImage(lab, 'u24', stockImage('ubuntu'));
  const terminal = openTerminal('stty cols 200; paddock up', {
    enter,
    cwd,
    env: { ...env, PADDOCK_MIRROR, TERM: 'xterm' },
  });
  await terminal.shows(/\[Y\/n\]/u);
  expect(terminal.screen()).toContain(codeBlocks(page, ['shell'])[0].text.split('\n')[1]);
  terminal.type('\n');
  expect(await terminal.ended, terminal.screen()).toBe(0);
  expect((await run('cd api && paddock exec -- cat note')).stdout).toBe('from the host');
  expect((await run('paddock exec -- id -un')).stdout).toBe('tester');
  await prepareGuest(reader);

  const [commands, forward, openPort, tools, install, ...rest] = codeBlocks(page);
  const followAll = async (blocks) => {
    const output = [];
    for (const block of blocks) {
      if (block.language === 'yaml') addVariables(join(cwd, 'paddock.yml'), block.text);
      else output.push(...(await follow([block])).values());
    }
    return output;
  };
  await followAll([commands, forward, openPort]);
  const node = [process.execPath, '--experimental-websocket', '--input-type=module', '-e', webClient];
  const client = spawnCommand([...lab.enterNetwork, ...node], { cwd, env, timeoutMs });
  onTestFinished(() => void client.child.kill());
  await expect.poll(() => client.stdout() || client.stderr(), { timeout: 300_000 }).toBe('true\nfirst\n');

  await followAll([tools, install]);
  expect((await run('! paddock exec -- git push')).stderr).toContain('Permission denied (publickey');
  expect((await followAll(rest)).at(-1)).toBe('from the host');
  expect((await run('git -C ~/origin log --format=%s main')).stdout).toBe('First');
  expect((await run('ssh dev.shop ssh-add -l')).stdout).toContain('ED25519');
  expect(await client.finished).toMatchObject({ exit: 0, stdout: 'true\nfirst\nlast\n' });

  // The test has no systemd user instance, so it runs the unit's command itself.
  const [, directory, command] = /^WorkingDirectory=%h(.*)\nExecStart=(.*)$/mu.exec(codeBlocks(page, ['ini'])[0].text);
  await run(`paddock stop && cd ~${directory} && ${command}`);
  expect((await run('paddock exec -- systemctl is-system-running --wait')).stdout).toBe('running');
});

function createProject() {
  const project = temporaryDirectory('paddock-shop-');
  mkdirSync(join(project, 'api'));
  writeFileSync(join(project, 'api/note'), 'from the host\n');
  cpSync(join(import.meta.dirname, 'echo-server.py'), join(project, 'server.py'));
  const libraries = execFileSync('ldd', ['/bin/cat'], { encoding: 'utf8' }).match(/\/\S+/gu);
  for (const file of ['/bin/cat', ...libraries]) cpSync(file, join(project, 'root', file), { dereference: true });
  writeFileSync(join(project, 'Dockerfile'), 'FROM scratch\nCOPY root api /\nCMD ["/bin/cat", "/note"]\n');
  return project;
}

/** Makes the project a checkout whose origin accepts only the key in the reader's agent. */
async function startGitServer({ lab, cwd, env, run }) {
  await run(`git init -q -b main && git add api && git -c user.name=t -c user.email=t@example.test commit -qm First
git init -q --bare ~/origin && git remote add origin "ssh://10.0.2.2:2222$HOME/origin"
git config push.default current && git config core.sshCommand 'ssh -o StrictHostKeyChecking=accept-new'
for key in host-key user-key; do ssh-keygen -q -t ed25519 -N '' -f ~/$key; done`);
  env.SSH_AUTH_SOCK = join(lab.folder, 'agent');
  const options = [
    'ListenAddress=127.0.0.1:2222',
    'AuthorizedKeysFile=user-key.pub',
    'PidFile=none',
    'AuthenticationMethods=publickey',
  ];
  const sshd = `~/sshd/usr/sbin/sshd -D -f /dev/null -h ~/host-key -o ${options.join(' -o ')}`;
  for (const line of [`env LD_LIBRARY_PATH=$HOME/sshd/usr/lib/x86_64-linux-gnu ${sshd}`, 'ssh-agent -D -a ~/agent']) {
    const server = spawnCommand([...lab.enterNetwork, ...lab.enterHost, 'sh', '-c', `exec ${line}`], {
      cwd,
      env,
      timeoutMs,
    });
    onTestFinished(() => void server.child.kill());
  }
  await expect.poll(() => run('ssh-add ~/user-key && ssh-keyscan -p 2222 127.0.0.1')).toBeDefined();
}

/** Starts the development server, and replaces the apt sources. Debian only recommends the client with its daemon. */
async function prepareGuest({ lab, cwd, run }) {
  const proxy = await startPackageProxy(lab, ['git', 'docker.io', 'docker-cli'], 'trixie');
  onTestFinished(proxy.close);
  const script = `echo 'deb [trusted=yes] http://packages.test/ ./' >/etc/apt/sources.list
echo 'Acquire::http::Proxy "${proxy.url.replace('127.0.0.1', '10.0.2.2')}"; APT::Install-Recommends "true";' >/etc/apt/apt.conf.d/99zz-test
systemd-run python3 /src/server.py
until ss -Hltn | grep -q :3000; do sleep 1; done`;
  writeFileSync(join(cwd, 'prepare.sh'), script);
  await run('paddock exec -- sudo sh -e prepare.sh');
}

function addVariables(file, text) {
  const manifest = parse(readFileSync(file, 'utf8'));
  Object.assign(manifest.all.vars, parse(text));
  writeFileSync(file, stringify(manifest));
}
