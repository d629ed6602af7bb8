/** @module-tag root */
// The connection to a server, through a real sshd. No VM runs here.
import { randomBytes } from 'node:crypto';
import { copyFileSync, existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { checkout } from '../../lab/checkout.ts';
import { remoteCli } from '../../lab/remote/remote-cli.ts';
import { openRemoteHosts, type RemoteHosts, serverAddress } from '../../lab/remote/remote-hosts.ts';
import { oneNode } from '../../lab/two-nodes.ts';
import { until } from '../../lab/until.ts';
import { firstRows, releaseTest } from '../../setup/tiers.ts';

let hosts: RemoteHosts;
const { check, json, shell, inTerminal } = remoteCli(() => hosts);
const builds = () => readdirSync(join(hosts.homes.server, '.cache/paddock-builds'));
const restartSshd = async () => {
  await hosts.stopSshd();
  await hosts.startSshd();
};

beforeAll(async () => {
  hosts = await openRemoteHosts();
  hosts.write('paddock.yml', oneNode);
});
afterAll(() => hosts.close());

releaseTest('a missing or old Node.js gets its remedy, and nothing is installed', async () => {
  hosts.onServer('mv .local/bin/node real-node');
  const missing = await json('status --remote server', { exit: 3 });
  expect(missing).toMatchObject({ reason: 'remote_node_unusable', message: expect.stringContaining('no Node.js') });
  hosts.onServer('printf "#!/bin/sh\\necho v18.19.0\\n" >.local/bin/node && chmod +x .local/bin/node');
  const old = await json('status --remote server', { exit: 3 });
  expect(old.message).toMatch(/Node\.js 18\.19\.0.*Install Node\.js 24.*~\/\.local\/bin\/node/u);
  expect(existsSync(join(hosts.homes.server, '.cache/paddock-builds'))).toBe(false);
  hosts.onServer('mv real-node .local/bin/node');
});

releaseTest('concurrent first commands install one build, despite a login shell that prints a banner', async () => {
  hosts.onServer(`printf '%s\\n' 'printf "Welcome \\377"' 'echo maintenance tonight >&2' >.bashrc`);
  expect((await shell('ssh server true')).stdout).toContain('Welcome');
  const plans = await Promise.all([1, 2, 3].map(() => check('plan --json --remote server')));
  for (const { stdout, stderr } of plans) {
    expect(JSON.parse(stdout)).toMatchObject({ server: 'server', nodes: [{ name: 'meta', outcome: 'create' }] });
    expect(stderr).toBe('');
  }
  expect(builds()).toEqual([expect.stringMatching(/^[0-9a-f]{32}$/u)]);
  await until('the workers to exit', () => hosts.workers().length === 0);
});

releaseTest('plan names the server, suggests a command that reaches it, and records nothing', async () => {
  const { stdout } = await check('plan --remote server');
  expect(stdout).toMatch(/^lab: my-project on server\n/u);
  expect(stdout).toContain('paddock --remote server up');
  expect(readdirSync(hosts.homes.client).sort()).toEqual(['.ssh', 'my "project"']);
  expect(existsSync(join(hosts.homes.server, '.paddock-remote'))).toBe(false);
});

releaseTest('a damaged build is replaced, and another build gets its own directory', async () => {
  const [first] = builds();
  hosts.onServer('rm .cache/paddock-builds/*/dist/program.cjs');
  expect(await json('status', { env: { PADDOCK_REMOTE: 'ssh://server@server:22' } })).toMatchObject({
    server: 'server@server:22',
  });
  const script = `cp -r ${hosts.folder}/paddock /tmp/edited && echo >>/tmp/edited/qemu/guest/run-step.sh`;
  expect(await shell(`${script} && /tmp/edited/dist/paddock.cjs status --remote server`)).toMatchObject({ exit: 0 });
  expect(builds()).toHaveLength(2);
  expect(builds()).toContain(first);
});

releaseTest('doctor and setup check the server, not the client', async () => {
  expect((await json('setup --dry-run', { exit: 3 })).message).toContain('qemu-utils');
  expect(await json('setup --dry-run --remote inner')).toMatchObject({ status: 'nothing_missing' });
  expect((await check('doctor --remote inner')).stdout).toMatch(/^server: inner\n/u);
});

releaseTest('image import uploads a sparse file, and errors name the local path', async () => {
  const bootRecord = Buffer.concat([Buffer.alloc(510), Buffer.from([0x55, 0xaa])]);
  hosts.write("it's.raw", Buffer.concat([bootRecord, randomBytes(1_500_000)]));
  await shell(`truncate -s 64M "it's.raw"`);
  const digest = (await shell(`sha256sum "it's.raw"`)).stdout.slice(0, 64);
  const words = ['image', 'import', "it's.raw", '--name', 'up', '--remote', 'server', '--sha256'];
  const refused = JSON.parse((await hosts.start(['paddock', '--json', ...words, '0'.repeat(64)]).finished).stdout);
  expect(refused.message).toContain(join(hosts.project, "it's.raw"));
  expect(await json([...words, digest])).toMatchObject({ image: { alias: 'local-up' } });
  expect((await json('image list --remote server')).images.map(({ alias }) => alias)).toContain('local-up');
  expect((await json('image list')).images).toEqual([]);
  expect(hosts.onServer('ls -A .paddock-remote/.transfers')).toBe('');
  expect(await json('image import absent.raw --remote server', { exit: 2 })).toMatchObject({ reason: 'path_unusable' });
});

releaseTest('an operation that stalls on the server fails', async () => {
  const preload = join(hosts.folder, 'stall.cjs');
  copyFileSync(join(checkout, 'test/fakes/stall.cjs'), preload);
  hosts.onServer(
    `echo 'export NODE_OPTIONS=--require=${preload} STALL_IN=remote-worker STALL_AT=/.cache/paddock/' >>.bashrc`,
  );
  onTestFinished(() => hosts.onServer('sed -i /STALL/d .bashrc'));
  expect(await json('image list --remote server', { exit: 1 })).toMatchObject({
    reason: 'internal_error',
    message: expect.stringContaining('before it had a result'),
  });
});

releaseTest('a shortage names the server as the host', async () => {
  const huge = oneNode.replace('256MiB', '8TiB');
  expect((await check('up -f - --lab huge --remote server', { stdin: huge, exit: 6 })).stderr).toContain(
    'those of server',
  );
  await check('forget huge');
});

releaseTest('a share must name a directory on the server', async () => {
  const withShare = (host) =>
    oneNode.replace('vm_disks: []', `vm_disks: [], vm_shares: [{ host: "${host}", guest: /src }]`);
  for (const command of ['validate', 'plan']) {
    const refused = await json(`${command} -f - --remote server`, { stdin: withShare('.'), exit: 2 });
    expect(refused).toMatchObject({ reason: 'bad_path', message: expect.stringContaining('copy step') });
  }
  hosts.onServer('mkdir data');
  const planned = await check('plan --json -f - --remote server', { stdin: withShare('~/data') });
  expect(planned.stdout).toContain(join(hosts.homes.server, 'data'));
});

test.each(firstRows(1, ['network install', 'network uninstall', 'hosts install', 'hosts uninstall']))(
  '%s is refused',
  async (command) => {
    expect(await json(`${command} --yes --remote server`, { exit: 3 })).toMatchObject({ reason: 'remote_unsupported' });
  },
);

releaseTest('a changed host key and a refused login have their own reasons', async () => {
  const restore = hosts.replaceHostKey();
  await restartSshd();
  const changed = await json('status --remote server', { exit: 7 });
  expect(changed).toMatchObject({ reason: 'remote_host_key', message: expect.stringContaining('has changed') });
  restore();
  await restartSshd();
  expect(await json('status --remote client@server', { exit: 3 })).toMatchObject({ reason: 'remote_login_refused' });
  await check('status --remote server');
});

releaseTest('the login uses the agent and asks on the terminal, where Ctrl-C ends it', async () => {
  const block = `Host new\n  HostName ${serverAddress}\n  HostKeyAlias new\n  StrictHostKeyChecking ask\n  IdentityFile none\n`;
  const config = join(hosts.homes.client, '.ssh/config');
  hosts.write(config, block + readFileSync(config, 'utf8'));
  expect(await json('status --remote new', { exit: 7 })).toMatchObject({ reason: 'remote_host_key' });
  for (const [typed, exit] of [
    ['\u0003', 130],
    ['yes\n', 0],
  ]) {
    const terminal = inTerminal(`ssh-agent sh -c 'ssh-add -q && exec paddock status --remote new'`);
    await terminal.shows(/continue connecting/u);
    terminal.type(typed);
    expect(await terminal.ended, terminal.screen()).toBe(exit);
  }
});

test('after a first up that reaches no server, no command falls back to this machine until forget', async () => {
  const typo = 'server:23';
  expect(await json(`up --remote ${typo}`, { exit: 1 })).toMatchObject({
    reason: 'remote_unreachable',
    left: 'nothing',
  });
  expect((await json('up', { exit: 1 })).message).toContain('paddock forget my-project');
  expect(readdirSync(join(hosts.homes.client, '.paddock-labs/my-project'))).toEqual(['remote.json']);
  expect((await json('list')).labs).toMatchObject([{ name: 'my-project', server: typo, state: 'empty' }]);
  await check('validate');
  await check('forget my-project');
  expect(await json('status')).not.toHaveProperty('server');
});

test("another machine's lab of the same name is used only after attach", async () => {
  hosts.onServer('mkdir -p .paddock-remote/my-project/nodes/meta-12345678');
  for (const command of ['up', 'destroy --yes', 'purge --yes'])
    expect(await json(`${command} --remote server`, { exit: 4 })).toMatchObject({ reason: 'remote_lab_exists' });
  expect(await json('attach absent --remote server', { exit: 2 })).toMatchObject({ reason: 'usage_error' });
  await check('attach my-project --remote server');
  expect(await json('status')).toMatchObject({ lab: 'my-project', server: 'server' });
  expect(await json('status --remote inner', { exit: 4 })).toMatchObject({ reason: 'lab_on_other_machine' });
  await check('attach my-project --remote inner');
  expect(await json('status')).toMatchObject({ server: 'inner' });
  expect(await json('forget my-project', { exit: 4 })).toMatchObject({ reason: 'lab_not_empty' });
});

releaseTest('a further lab of the project gets its server, unless --remote is none', async () => {
  expect(await json('plan --lab second')).toMatchObject({ server: 'inner' });
  expect(await json('plan --lab second --remote none')).not.toHaveProperty('server');
  expect(await json('status --remote none', { exit: 4 })).toMatchObject({ reason: 'lab_on_other_machine' });
});

releaseTest('two projects of the same name never share a lab on the server', async () => {
  const [first, second] = ['a', 'b'].map((parent) => ({ cwd: join(hosts.homes.client, parent, 'shop') }));
  const recordOf = (home) => JSON.parse(readFileSync(join(hosts.homes.client, home, 'remote.json'), 'utf8'));
  for (const project of [first, second]) {
    hosts.write(join(project.cwd, '.keep'), '');
    expect((await json('init --remote server', project)).next).toEqual(['paddock plan', 'paddock up']);
  }
  expect([recordOf('.paddock-labs/shop').name, recordOf('.paddock-labs/shop-2').name]).toEqual(['shop', 'shop-2']);
  hosts.onServer('mkdir -p .paddock-remote/shop/nodes/meta-12345678');
  await check('attach shop --remote server', first);
  await check('forget shop-2');
  expect((await json('attach shop --remote inner --as other', { ...second, exit: 2 })).message).toContain('lab shop;');
  expect((await check('forget shop --detach')).stdout).toContain('paddock attach shop --remote server');
  expect(hosts.onServer('ls .paddock-remote/shop')).toBe('nodes\n');
  expect((await json('list')).labs.map(({ name }) => name)).toEqual(['my-project']);
  expect((await check('list --remote server')).stdout).toContain('only the labs that this machine knows');
});

releaseTest(
  'a signal to the process group of the command that logged in spares the connection through a jump host',
  async () => {
    hosts.cut('client');
    await shell('setsid -w sh -c "paddock status; kill -TERM 0"');
    const check =
      'for socket in /tmp/paddock-*/paddock/servers/*; do ssh -S $socket -o ProxyCommand=false inner echo open; done';
    expect((await shell(check)).stdout).toContain('open');
  },
);

releaseTest('a damaged record stops every command', async () => {
  const record = join(hosts.homes.client, '.paddock-labs/my-project/remote.json');
  const text = readFileSync(record, 'utf8');
  hosts.write(record, text.slice(0, 20));
  for (const command of ['up', 'status', 'purge --yes', 'forget my-project'])
    expect(await json(command, { exit: 7 })).toMatchObject({ reason: 'remote_record_damaged' });
  hosts.write(record, text);
});
