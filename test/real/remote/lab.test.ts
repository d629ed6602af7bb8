/** @module-tag root */
// A lab on a server, used from a client that has no QEMU.
import { spawnSync } from 'node:child_process';
import { existsSync, readdirSync, readFileSync, renameSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { remoteCli } from '../../lab/remote/remote-cli.ts';
import { openRemoteHosts, type RemoteHosts } from '../../lab/remote/remote-hosts.ts';
import { until } from '../../lab/until.ts';
import { decodeCapture } from '../../lab/network/pcap.ts';

const manifest = (...steps) => `all:
  vars:
    vm_image: local-mini
    vm_cpu: 1
    vm_mem: 256MiB
    vm_disk: 1GiB
    vm_disks: []
    greeting: from-the-inventory
    db_password: foreign-variable-4711
    vm_provision:
      - { name: script, script: "set up's.sh", env: { TOKEN: { from_env: TOKEN } } }
      - { name: copy, copy: 'my "conf"/', to: /etc/app }
      - { name: playbook, playbook: "the site's.yml" }
${steps.map((step) => `      - { ${step} }\n`).join('')}  hosts:
    10.10.10.10: { nodename: meta, vm_ports: ['18080:80'] }
  children:
    databases: { hosts: { 10.10.10.11: { nodename: db } } }
`;
const env = { TOKEN: 'secret-0815' };

let hosts: RemoteHosts;
const { start, run, check, json, runJson, shell, inTerminal } = remoteCli(() => hosts);
const inGuest = async (node, script, ...options) =>
  (await check([...options, 'exec', node, '--', 'sh', '-c', script])).stdout;
const labDirectory = () => join(hosts.homes.client, '.paddock-labs/my-project');
const fetchPage = async () => (await shell('curl -sS --max-time 20 http://127.0.0.1:18080/page')).stdout;
const interrupt = async (command) => {
  process.kill(-command.child.pid, 'SIGINT');
  return command.finished;
};

beforeAll(async () => {
  hosts = await openRemoteHosts();
  hosts.write('paddock.yml', manifest());
  hosts.write("set up's.sh", '#!/bin/sh\necho "script ${#TOKEN}" >>order\necho "token $TOKEN"\n');
  hosts.write('my "conf"/page', 'copied\n');
  hosts.write(
    "the site's.yml",
    '- { hosts: all, gather_facts: false, tasks: [{ raw: "cat /etc/app/page >>order; echo {{ greeting }} >>order" }] }\n',
  );
});
afterAll(() => hosts.close());

test('up through a jump host runs script, copy and playbook steps, and the project remembers the server', async () => {
  const { stderr } = await check('up --remote inner', { env });
  expect(stderr).toContain('meta | token ***');
  expect(stderr).toContain('meta: booting (');
  expect(hosts.vms().map(({ name }) => name)).toEqual(['db', 'meta']);
  for (const node of ['meta', 'db'])
    expect(await inGuest(node, 'cat order')).toBe('script 11\ncopied\nfrom-the-inventory\n');
  for (const command of ['status', 'plan'])
    expect((await check(command)).stdout).toMatch(/^lab: my-project on inner \(/u);
  expect((await json('list')).labs).toMatchObject([{ name: 'my-project', server: 'inner', state: 'running' }]);
  expect(await json('up', { env })).toMatchObject({ operationId: null });
  expect(await json('network status')).toMatchObject({ transport: 'switch' });
});

test('neither a foreign variable nor a secret is stored on the server', () => {
  const patterns = ['-e', 'foreign-variable-4711', '-e', env.TOKEN];
  const found = spawnSync('grep', ['-rl', '--exclude=*.qcow2', ...patterns, hosts.homes.server], { encoding: 'utf8' });
  expect(found).toMatchObject({ status: 1, stdout: '' });
});

test('exec passes input, output and the exit status, for one node and for a group', async () => {
  const piped = await check(['exec', 'db', '--', 'sh', '-c', 'tr a-z A-Z; echo "$0" >&2; exit 3', `it's "x"`], {
    stdin: 'in',
    exit: 3,
  });
  expect(piped).toMatchObject({ stdout: 'IN', stderr: `it's "x"\n` });
  expect(await json('exec meta hostname')).toMatchObject({ node: 'meta', stdout: 'meta\n', exitStatus: 0 });
  expect((await check('exec databases hostname')).stdout).toBe('db | db\n');
  expect((await check('provision --script - db', { stdin: 'echo from-stdin' })).stdout).toBe('from-stdin\n');
  expect(await json('exec absent true', { exit: 255 })).toMatchObject({ reason: 'unknown_node' });
  const many = await Promise.all(Array.from({ length: 12 }, (_, index) => inGuest('meta', `sleep 2; echo ${index}`)));
  expect(many.map(Number)).toEqual([...Array(12).keys()]);
});

test('cp copies files and directories in both directions', async () => {
  await check(['cp', '-r', 'my "conf"', "databases:it's here"]);
  await check(['cp', "set up's.sh", "db:it's here/"]);
  await check(['cp', '-r', "db:it's here", 'came "back"']);
  expect(readdirSync(join(hosts.project, 'came "back"')).sort()).toEqual(['page', "set up's.sh"]);
  expect(readFileSync(join(hosts.project, 'came "back"/page'), 'utf8')).toBe('copied\n');
});

test('tunnel brings a forward to the client, and reconnects', async () => {
  await inGuest('meta', 'sudo busybox httpd -p 80 -h /etc/app');
  expect(await fetchPage()).toBe('');
  const tunnel = start('tunnel --json');
  await until('the tunnel', () => tunnel.stdout().endsWith('\n'));
  expect(JSON.parse(tunnel.stdout())).toEqual({ node: 'meta', guestPort: 80, serverPort: 18_080, localPort: 18_080 });
  expect(await fetchPage()).toBe('copied\n');
  expect((await shell("curl -sS --max-time 20 'http://[::1]:18080/page'")).stdout).toBe('copied\n');
  await hosts.stopSshd();
  await until('the loss to be noticed', () => tunnel.stderr().includes('reconnecting'));
  await hosts.startSshd();
  await until('the tunnel to reconnect', () => tunnel.stderr().includes('reconnected'));
  expect(await fetchPage()).toBe('copied\n');
  const second = start('tunnel --json');
  await until('the second tunnel', () => second.stdout().endsWith('\n'));
  expect(JSON.parse(second.stdout()).localPort).not.toBe(18_080);
  for (const each of [tunnel, second]) expect(await interrupt(each)).toMatchObject({ exit: 130 });
  expect(await fetchPage()).toBe('');
});

test('proxy and ssh -L listen on the client', async () => {
  const proxy = start('proxy db --port 11080');
  const forward = start(['ssh', '-L', '18081:10.10.10.10:80', 'db', 'echo ready; sleep 600']);
  await until('both to listen', () => proxy.stdout().includes('listening') && forward.stdout().includes('ready'));
  expect((await shell('curl -sS -x socks5h://127.0.0.1:11080 http://10.10.10.10/page')).stdout).toBe('copied\n');
  expect((await shell('curl -sS http://127.0.0.1:18081/page')).stdout).toBe('copied\n');
  for (const each of [proxy, forward]) expect(await interrupt(each)).toMatchObject({ exit: 130 });
});

test('a capture reaches a file or stdout on the client, which cannot join the network', async () => {
  const captures = [
    start('network capture db -w file.pcap'),
    hosts.start(['sh', '-c', 'exec paddock network capture db -w - >stdout.pcap'], {}),
  ];
  await until('the captures to begin', () => captures.every(({ stderr }) => stderr().includes('capturing')));
  await inGuest('db', 'sudo ping -c 1 -W 20 10.10.10.10');
  for (const capture of captures) expect(await interrupt(capture)).toMatchObject({ exit: 0 });
  for (const file of ['file.pcap', 'stdout.pcap'])
    expect(decodeCapture(join(hosts.project, file), 'icmp', 'ip.src')).toEqual(['10.10.10.11', '10.10.10.10']);
  expect((await runJson('network connect --yes')).json).toMatchObject({ reason: 'remote_unsupported' });
});

test('ssh and console work on a terminal, and logs follows', async () => {
  const session = inTerminal('paddock ssh meta');
  await session.shows(/\$ /u);
  session.type('echo $((6 * 7)) $(tty); exit 5\n');
  await session.shows(/42 \/dev\/pts/u);
  expect(await session.ended).toBe(5);

  const [serial, log] = [inTerminal('paddock console meta'), start('logs meta --follow')];
  await serial.shows(/Ctrl-\]/u);
  await inGuest('meta', 'echo to-the-console | sudo tee /dev/console');
  await serial.shows(/to-the-console/u);
  serial.type('typed-here');
  await serial.shows(/typed-here/u);
  serial.type('\u001d');
  expect(await serial.ended).toBe(0);
  await until('the log to follow', () => log.stdout().includes('to-the-console'));
  expect(await interrupt(log)).toMatchObject({ exit: 0 });
});

test('ssh-config and the dynamic inventory reach the nodes, also without the shared connection', async () => {
  await check('ssh-config --install');
  hosts.cut();
  expect((await shell('ssh db.my-project hostname && ssh meta.my-project hostname')).stdout).toBe('db\nmeta\n');
  const played = await shell(
    'ansible databases -i paddock.yml -i "$(command -v paddock-inventory)" -m raw -a hostname',
  );
  expect(played).toMatchObject({ exit: 0, stdout: expect.stringMatching(/^db\r?$/mu) });
});

test('Ctrl-C stops a step, and up then runs it again', async () => {
  hosts.write(
    'paddock.yml',
    manifest('name: slow, hosts: db, run: "echo at-gate; until [ -e go ]; do sleep 0.2; done"'),
  );
  hosts.cut();
  const terminal = inTerminal('paddock up');
  await terminal.shows(/at-gate/u);
  terminal.type('\u0003');
  expect(await terminal.ended, terminal.screen()).toBe(130);
  await inGuest('db', 'touch go');
  await check('up');
});

test('a snapshot rewinds the lab, and a clone runs beside it', async () => {
  await check('snapshot save base');
  await inGuest('db', 'touch /tmp/later');
  await check('snapshot restore base --yes');
  expect(await inGuest('db', 'ls /tmp')).not.toContain('later');
  await inGuest('db', 'echo in-memory >/dev/shm/note || echo in-memory >/tmp/note');
  expect(await json('clone copy')).toMatchObject({ lab: 'copy', home: join(hosts.homes.client, '.paddock-labs/copy') });
  expect((await check(['ssh', 'db.copy', 'cat /dev/shm/note || cat /tmp/note'])).stdout).toBe('in-memory\n');
  expect(hosts.vms()).toHaveLength(4);
  expect(await json('clone copy', { exit: 4 })).toMatchObject({ reason: 'lab_not_empty' });
  await check('purge --yes --lab copy');
  await check('forget copy');
  expect(await json('clone other --snapshot absent', { exit: 2 })).toMatchObject({ reason: 'snapshot_not_found' });
  expect((await json('list')).labs.map(({ name }) => name)).toEqual(['my-project']);
});

test('a copy of the project can neither discard nor change the lab', async () => {
  const cwd = join(hosts.homes.client, 'copy');
  hosts.write(join(cwd, 'paddock.yml'), manifest());
  const vms = hosts.vms();
  const expectUntouched = async () => {
    for (const line of ['destroy --yes', 'purge --yes']) await check(line, { cwd });
    expect(hosts.vms()).toEqual(vms);
  };
  await expectUntouched();
  const [{ project }] = (await json('list')).labs;
  renameSync(project, `${project}-renamed`);
  try {
    await expectUntouched();
  } finally {
    renameSync(`${project}-renamed`, project);
  }
  // The client has no QEMU, so only a command that reaches the server could succeed.
  for (const line of ['up --yes', 'provision', 'fault disk meta / --errors'])
    expect((await run(line, { cwd, env })).exit, line).not.toBe(0);
});

test('stop --force keeps suspended memory in a dry run, and if --lab names another lab than --home', async () => {
  await check('suspend db');
  expect((await json('stop --force db --dry-run')).lines).toEqual([expect.stringContaining('suspended memory')]);
  const labs = ['--lab', 'other', '--home', labDirectory()];
  expect(await json(['stop', '--force', 'db', ...labs], { exit: 4 })).toMatchObject({ reason: 'lab_ambiguous' });
  await check('resume db');
  expect(await inGuest('db', 'cat /dev/shm/note || cat /tmp/note')).toBe('in-memory\n');
});

test('export and disk export download, and import uploads', async () => {
  const file = join(hosts.project, "lab's.tar.gz");
  expect(await json(['export', file, '--snapshot', 'base'])).toMatchObject({ file });
  expect(await json(['export', file], { exit: 4 })).toMatchObject({ reason: 'export_exists' });
  await check('disk export db / root.qcow2 --snapshot base');
  expect(spawnSync('qemu-img', ['check', join(hosts.project, 'root.qcow2')]).status).toBe(0);
  await check(['import', file, '--lab', 'imported', '--remote', 'server', '--no-start']);
  await check('disk import db / root.qcow2 --yes --lab imported');
  await check('start db --lab imported');
  expect(await inGuest('db', 'cat /etc/app/page', '--lab', 'imported')).toBe('copied\n');
  await check('purge --yes --lab imported');
});

test('the library runs a temporary lab and its clone on the server', async () => {
  const script = `const { openLab } = require('${hosts.folder}/paddock');
    (async () => {
      const manifest = { all: { vars: { vm_image: 'local-mini', vm_cpu: 1, vm_mem: '256MiB', vm_disks: [] }, hosts: { '10.10.10.10': { nodename: 'solo' } } } };
      const lab = await openLab({ remote: 'server', temporary: true, manifest });
      await lab.up();
      const copy = await lab.clone();
      const { stdout } = await copy.node('solo').exec(['cat'], { input: 'echoed' });
      const asked = [];
      const declined = await lab.destroy({ approve: ({ lines }) => asked.push(lines[0]) < 0 }).catch((error) => error.reason);
      const { server, nodes } = await copy.status({ check: true });
      console.log(JSON.stringify({ stdout, declined, asked, server, healthy: nodes[0].healthy }));
      await Promise.all([copy.dispose(), lab.dispose()]);
    })()`;
  const { stdout, stderr } = await hosts.start(['node', '-e', script]).finished;
  expect(stderr).toBe('');
  expect(JSON.parse(stdout)).toEqual({
    stdout: 'echoed',
    declined: 'declined',
    asked: [expect.stringContaining(' on server')],
    healthy: true,
    server: 'server',
  });
  expect(hosts.vms()).toHaveLength(2);
  expect((await shell('ls /tmp')).stdout).not.toContain('paddock-temporary');
});

test('destroy asks on the client, names the server, and acts only when it is accepted', async () => {
  expect(await json('destroy', { exit: 2 })).toMatchObject({ reason: 'confirmation_required' });
  const answer = async (typed) => {
    const terminal = inTerminal('paddock destroy');
    await terminal.shows(/lab: my-project on inner[\s\S]*Type \S+ to confirm/u);
    terminal.type(`${typed ?? /Type (\S+) to/u.exec(terminal.screen())[1]}\n`);
    return terminal.ended;
  };
  expect([await answer('no'), hosts.vms().length]).toEqual([130, 2]);
  expect([await answer(), hosts.vms().length]).toEqual([0, 0]);
});

test('purge removes the keys and the Include line, and the project keeps its server', async () => {
  await check('purge --yes');
  expect(readdirSync(labDirectory())).toEqual(['remote.json']);
  expect(readFileSync(join(hosts.homes.client, '.ssh/config'), 'utf8')).not.toContain('Include');
  expect(existsSync(join(hosts.homes.server, '.paddock-remote/my-project'))).toBe(false);
  expect(await json('status')).toMatchObject({ server: 'inner', nodes: [] });
});
