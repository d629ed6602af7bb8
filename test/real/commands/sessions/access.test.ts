// The ways into a node: ssh, exec, console, cp and provision --script.
import { once } from 'node:events';
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { type AddressInfo, connect, createServer } from 'node:net';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { inTerminal } from '../../../lab/in-terminal.ts';
import { type Lab, openLab } from '../../../lab/open-lab.ts';
import { spawnCommand } from '../../../lab/run-command.ts';
import { twoNodes } from '../../../lab/two-nodes.ts';
import { withRealQemu } from '../../../lab/with-real-qemu.ts';

async function greetingServer() {
  const server = createServer((socket) => socket.on('error', () => undefined).end('from the host\n'));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  return { server, port: String((server.address() as AddressInfo).port) };
}

/** Returns the first reply on a loopback port. */
async function reply(port: string, request = ''): Promise<string> {
  const socket = connect(Number(port), '127.0.0.1');
  socket.write(request);
  return once(socket, 'data')
    .then(String, () => 'refused')
    .finally(() => socket.destroy());
}

withRealQemu(() => {
  let lab: Lab;
  const userConfig = 'Host *\n  User nobody\n  ForwardAgent yes\n';
  const config = () => join(lab.folder, '.ssh', 'config');
  const ssh = (...words) => spawnCommand(['ssh', '-F', config(), ...words], { cwd: lab.folder, env: lab.env }).finished;
  const exec = (...words) => lab.run(['exec', 'meta', '--', ...words]);
  const script = (name: string, text: string): string => {
    writeFileSync(join(lab.folder, name), text);
    return name;
  };

  beforeAll(async () => {
    lab = openLab({ manifest: twoNodes });
    mkdirSync(join(lab.folder, '.ssh'), { mode: 0o700 });
    writeFileSync(config(), userConfig, { mode: 0o600 });
    await lab.check('up');
    await lab.check('ssh-config --install');
  });
  afterAll(() => lab.close());

  test("plain ssh reaches a node despite the user's Host * settings", async () => {
    expect(await ssh('node-1.paddock', 'hostname; id -un')).toMatchObject({ exit: 0, stdout: 'node-1\ndba\n' });
  });

  test('exec preserves arguments with special characters', async () => {
    const words = ['two words', "it's", '"', '$HOME', '`id`', ';', '', 'a\nb', '\\', '*', '-n', 'é', '&&', '~', '#'];
    const loop = 'for word; do printf "<%s>" "$word"; done';
    const ended = await exec('sh', '-c', loop, 'sh', ...words);
    expect(ended.stdout).toBe(words.map((word) => `<${word}>`).join(''));
  });

  test('ssh runs a command line in the shell, and a program with its arguments unchanged', async () => {
    const line = `printf '#!/bin/sh\\necho ran' > 'my tool'; chmod +x my*; hostname | tr a-z A-Z; exit 4`;
    expect(await lab.run(['ssh', 'meta', line])).toMatchObject({ exit: 4, stdout: 'META\n' });
    expect(await lab.output(['ssh', 'meta', './my tool'])).toBe('ran\n');
    expect(await lab.output(['ssh', 'meta', 'echo', 'a  b', '|', '$HOME'])).toBe('a  b | $HOME\n');
  });

  test('ssh keeps -L, -R and -D open until the session ends', async () => {
    const [service, local, socks] = await Promise.all([greetingServer(), greetingServer(), greetingServer()]);
    // The local forward leads to the remote forward, and so back to the host.
    const forwards = ['-L', `127.0.0.1:${local.port}:127.0.0.1:7000`, '-R', `7000:127.0.0.1:${service.port}`];
    expect((await lab.run(['ssh', ...forwards, 'meta', 'true'])).exit, 'the port is in use').toBe(255);
    local.server.close();
    socks.server.close();
    const session = lab.start(['ssh', '-N', ...forwards, '-D', socks.port]);
    await expect.poll(() => reply(local.port), { timeout: 60_000 }).toBe('from the host\n');
    expect(await reply(socks.port, '\x05\x01\x00')).toBe('\x05\x00');
    session.child.kill('SIGINT');
    await once(session.child, 'close');
    expect([await reply(local.port), await reply(socks.port)]).toEqual(['refused', 'refused']);
  });

  test('exec --all labels its output and gets no input', async () => {
    const words = ['exec', '--all', '--parallel', '1', 'sh', '-c', 'cat; hostname'];
    expect(await lab.output(words, { stdin: 'unread\n' })).toBe('meta | meta\nnode-1 | node-1\n');
  });

  test('console shows serial output, forwards Ctrl-C and detaches on Ctrl-]', async () => {
    const terminal = inTerminal(lab, 'stty -g >before; paddock console meta; echo "status=$?"; stty -g >after');
    await terminal.shows(/Ctrl-\] to detach/u);
    terminal.type('\r');
    await terminal.shows(/[#$] $/u);
    // A serial line drops input while the shell changes the terminal settings.
    await sleep(1000);
    terminal.type('sleep 1000\r');
    await terminal.shows(/sleep 1000\s*\n/u);
    await sleep(1000);
    terminal.type('\u0003');
    await terminal.shows(/\^C[^]*[#$] $/u);
    await sleep(1000);
    terminal.type('echo con$((40+2))sole\r');
    await terminal.shows(/con42sole/u);
    terminal.type('\u001d');
    await terminal.shows(/status=0/u);
    expect(await terminal.ended).toBe(0);
    expect(readFileSync(join(lab.folder, 'after'), 'utf8')).toBe(readFileSync(join(lab.folder, 'before'), 'utf8'));
    expect(lab.vms()).toHaveLength(2);
  });

  test('parallel commands wait their turn at a busy monitor, and report no hung VM', async () => {
    const runtime = join(lab.folder, 'run');
    const probes = readdirSync(runtime, { recursive: true }).filter((name) => name.endsWith('.probe'));
    // A monitor serves one client at a time. These clients stand for a long queue, which only a loaded host has.
    const clients = probes.map((probe) => connect(join(runtime, probe)));
    await Promise.all(clients.map((client) => once(client, 'data')));
    const names = Array.from({ length: 8 }, (_, index) => String(index));
    const commands = Promise.all(names.map((name) => lab.runGuest('meta', `printf ${name}`)));
    // Well above the timeout of an ordinary probe, and half of that of a login.
    await sleep(10_000);
    for (const client of clients) client.destroy();
    expect(await commands).toMatchObject(names.map((stdout) => ({ exit: 0, stdout, stderr: '' })));
  });

  test('cp copies files with unusual names both ways, recursively and individually', async () => {
    const odd = ['a b', 'st*r', 'q?x[1]', 'back\\slash', '-dash', 'quo\'te"', '~tilde', 'col:on', 'new\nline', 'ünï'];
    mkdirSync(join(lab.folder, 'odd'));
    for (const name of odd) writeFileSync(join(lab.folder, 'odd', name), `in ${name}`);
    await lab.check('cp -r odd meta:');
    await lab.check('cp -r meta:odd back');
    mkdirSync(join(lab.folder, 'each'));
    await lab.check(['cp', ...odd.map((name) => `meta:odd/${name}`), 'each/']);
    for (const directory of ['back', 'each'])
      for (const name of odd) expect(readFileSync(join(lab.folder, directory, name), 'utf8')).toBe(`in ${name}`);
  });

  test('provision reports each node separately when one exits with status 3', async () => {
    const file = script('split.sh', '#!/bin/sh\nid -un; echo err >&2; [ "$(hostname)" = meta ] || exit 3\n');
    expect((await lab.json(['provision', '--script', file, '--sudo'], { exit: 5 })).nodes).toMatchObject([
      { name: 'meta', exitStatus: 0, stdout: 'root\n', stderr: 'err\n', reason: null },
      { name: 'node-1', exitStatus: 3, reason: 'script_failed' },
    ]);
    expect(await lab.run(['provision', '--script', file, 'node-1'])).toMatchObject({ exit: 3, stdout: 'dba\n' });
  });

  test.each(['SIGINT', 'SIGKILL'] as const)('%s of provision kills the guest script, even as root', async (signal) => {
    const text = `#!/bin/sh\ntrap '' TERM HUP\nsleep 4321 & echo begun; sleep 4321\n`;
    const command = lab.start(['provision', '--script', script('long.sh', text), '--sudo']);
    await expect.poll(command.stdout).toContain('meta | begun');
    command.child.kill(signal);
    expect((await command.finished).exit).toBe(signal === 'SIGINT' ? 130 : null);
    await expect.poll(() => lab.guest('meta', 'ps | grep -c "[s]leep 4321"; ls -A /tmp')).toBe('0\n');
  });

  test('a guest whose host key has changed is refused', async () => {
    const key = '/etc/dropbear/host_key';
    const change = `rm ${key}; dropbearkey -t ed25519 -f ${key} >/dev/null 2>&1; kill $(cat /run/dropbear.pid)`;
    await lab.run(['exec', 'meta', '--', 'sudo', 'sh', '-c', change]);
    await expect.poll(async () => (await ssh('meta.paddock', 'true')).stderr).toContain('Host key verification failed');
    expect(await exec('true')).toMatchObject({ exit: 255, stderr: expect.stringContaining('restart meta') });
    for (const paths of ['long.sh meta:', 'meta:/etc/hostname copied'])
      expect((await lab.runJson(`cp ${paths}`)).json, paths).toMatchObject({ reason: 'guest_identity' });
  });

  test('purge restores the SSH configuration byte for byte', async () => {
    await lab.check('purge --yes');
    expect(readFileSync(config(), 'utf8')).toBe(userConfig);
  });
});
