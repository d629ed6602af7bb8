// The remedies of docs/projects.md and docs/ansible.md that need Python, apt or systemd. Each case first shows the symptom.
/** @module-tag root */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { packageListSteps } from '../../../src/convert/inventory/playbooks.ts';
import { writeProject } from '../../lab/provision/ansible-project.ts';
import { checkout } from '../../lab/checkout.ts';
import { rootShell } from '../../lab/commands.ts';
import { debianManifest, openDebianLab } from '../../lab/images/debian-template.ts';
import { openOutside } from '../../lab/network/outside.ts';
import { startPackageProxy } from '../../lab/packages/package-proxy.ts';

const timeoutMs = 40 * 60_000;
vi.setConfig({ testTimeout: timeoutMs, hookTimeout: timeoutMs });

const packages = 'hello ansible-core keepalived pebble nginx certbot python3-certbot-dns-rfc2136 curl openssl'.split(
  ' ',
);
const useProxy = `echo 'deb [trusted=yes] http://packages.test/ ./' >/etc/apt/sources.list
rm -f /etc/apt/sources.list.d/*`;
const vars = { vm_ansible: { local_tasks: false }, vm_provision: packageListSteps('local-debian') };
let lab;
let cwd;
let proxy;
let outside;

const edit = (changes) => writeProject(cwd, { 'paddock.yml': debianManifest(Object.assign(vars, changes)) });
const addSteps = (...steps) => edit({ vm_provision: [...vars.vm_provision, ...steps] });
const write = (tasks) =>
  writeProject(cwd, { 'site.yml': [{ hosts: 'meta', become: true, gather_facts: false, tasks }] });
const play = (exit = 0) => lab.json('ansible-playbook site.yml', { exit });
const install = (name) => lab.guest('meta', `apt-get install -y --no-install-recommends ${name}`, rootShell);

beforeAll(async () => {
  lab = await openDebianLab();
  cwd = join(lab.folder, 'project');
  proxy = await startPackageProxy(lab, packages);
  outside = await openOutside(lab.enterNetwork);
  const server = `10.0.2.4:${new URL(proxy.url).port}`;
  edit({ vm_internet: [server], vm_proxy: `http://${server}` });
  writeProject(cwd, { 'ansible.cfg': '[ssh_connection]\npipelining = true\n' });
  await lab.guest('meta', useProxy, rootShell);
  lab = lab.with({ cwd });
  await lab.check('reload');
  await lab.check('up');
});
afterAll(() => {
  proxy?.close();
  outside?.stop();
  return lab.close();
});

test('the step package-lists runs again, and apt then finds the package', async () => {
  await lab.guest('meta', 'rm /var/lib/apt/lists/*Packages* && apt-get clean', rootShell);
  write([{ apt: { name: 'hello' } }]);
  expect((await play(2)).stdout).toContain("No package matching 'hello' is available");
  await lab.check('provision --step package-lists');
  await play();
  expect(await lab.guest('meta', 'hello')).toBe('Hello, world!\n');
});

test('the journal and the network log explain a failed unit after a run that passes', async () => {
  const unit = "[Service]\nExecStart=/bin/bash -c 'exec 3<>/dev/tcp/192.0.2.9/5432'\n";
  await lab.guest('meta', 'cat >/etc/systemd/system/app.service', { sudo: true, stdin: unit });
  write([{ raw: 'systemctl start app; until systemctl is-failed app; do sleep 1; done' }]);
  expect((await play()).failedUnits).toEqual([{ node: 'meta', unit: 'app.service', state: 'failed' }]);
  expect(await lab.output('exec meta -- sudo journalctl -u app.service')).toContain('/dev/tcp/192.0.2.9/5432: ');
  expect((await lab.json('logs --source network')).refused).toContainEqual(
    expect.objectContaining({ protocol: 'tcp', destination: '192.0.2.9:5432' }),
  );
  await lab.guest('meta', 'systemctl reset-failed app', rootShell);
});

test('a play sees a new group after reset_connection', async () => {
  const record = (name) => ({ raw: `id -Gn >${name}`, become: false });
  write([
    { raw: 'groupadd docker && usermod -aG docker dba' },
    record('before'),
    { meta: 'reset_connection' },
    record('after'),
  ]);
  await play();
  expect(await lab.guest('meta', 'grep -l docker before after')).toBe('after\n');
});

test('keepalived rejects private0, and accepts paddock_private_interface', async () => {
  await install('keepalived');
  const check = (name) => {
    const lines = [
      'vrrp_instance a {',
      `interface ${name}`,
      'virtual_router_id 1',
      'virtual_ipaddress {',
      '10.10.10.9',
    ];
    return { raw: `printf '%s\\n' '${lines.join("' '")}' } } >/etc/a.conf && keepalived -t -f /etc/a.conf` };
  };
  write([check('private0')]);
  expect((await play(2)).stdout).toMatch(/private0.*doesn't exist/u);
  write([check('{{ paddock_private_interface }}')]);
  await play();
});

test('with run_on: control, a lookup stays in the lab, and a local task needs no entry', async () => {
  const request = "lookup('pipe', 'bash -c \"echo sent >/dev/udp/192.0.2.9/9000\"')";
  write([
    { debug: { msg: `{{ ${request} }}` } },
    { raw: 'hostname >/tmp/local-task', delegate_to: 'localhost', become: false },
  ]);
  const sent = () => outside.lines.filter((line) => line === 'udp 192.0.2.9 sent');
  expect((await play()).notRehearsed).toHaveLength(1);
  await expect.poll(sent).toHaveLength(1);

  await install('ansible-core');
  addSteps({ name: 'site', playbook: 'site.yml', run_on: 'control', manual: true });
  const { refused } = (await lab.json('provision --step site')).provisioning;
  expect(refused).toContainEqual(expect.objectContaining({ protocol: 'udp', destination: '192.0.2.9:9000' }));
  expect(sent()).toHaveLength(1);
  expect(await lab.guest('meta', 'cat /tmp/local-task')).toBe('meta\n');
});

test('a copy of the project runs on the control node with its own inventory', async () => {
  await install('ansible-core');
  await lab.check('cp -r . meta:pigsty');
  const command = "cd pigsty && LC_ALL=C.UTF-8 ansible -i paddock.yml all -T 60 -m raw -a 'echo $SSH_CONNECTION'";
  expect(await lab.output(['ssh', 'meta', '--', command])).toContain(' 10.10.10.10 22');
});

test('certbot gets past its terms, a DNS plugin and an account from production', async () => {
  const script = 'paddock-letsencrypt.sh';
  writeProject(cwd, { [script]: readFileSync(join(checkout, 'examples', 'certificates', script), 'utf8') });
  await install('certbot python3-certbot-dns-rfc2136');
  edit({ vm_alias: ['acme-v02.api.letsencrypt.org'] });
  addSteps(...['server', 'client'].map((args) => ({ name: `acme-${args}`, script, args, sudo: true })));
  await lab.check('up');

  const certbot = (name, options) => ({ name, raw: `certbot certonly -n ${options} -d ${name}.example.com` });
  const isIssued = (name) => ({ raw: `openssl x509 -in /etc/letsencrypt/live/${name}.example.com/cert.pem -noout` });
  write([certbot('www', '--webroot -w /var/www/html'), isIssued('www')]);
  expect((await play(2)).stdout).toContain('--agree-tos');
  const run = "printf 'agree-tos = true\\nemail = admin@example.com\\n' >>/etc/letsencrypt/cli.ini";
  addSteps({ name: 'terms', sudo: true, run });
  await lab.check('up');
  await play();

  const plugin = '--dns-rfc2136 --dns-rfc2136-credentials /etc/provider.ini';
  const provider = ['server = 192.0.2.9', 'name = key', 'secret = c2VjcmV0'].map((line) => `dns_rfc2136_${line}\n`);
  await lab.guest('meta', 'cat >/etc/provider.ini', { sudo: true, stdin: provider.join('') });
  write([certbot('dns', plugin), isIssued('dns')]);
  expect((await play(2)).refused).toContainEqual(expect.objectContaining({ destination: '192.0.2.9:53' }));
  const request = 'certbot certonly -n --agree-tos -m admin@example.com --manual --manual-auth-hook true -d';
  addSteps({ name: 'certificate', sudo: true, run: `${request} dns.example.com` });
  edit({ vm_ansible: { local_tasks: false, skip: ['dns'] } });
  await lab.check('up');
  await play();

  // Pebble forgets the account when it restarts, so that account then stands for production's.
  const accounts = '/etc/letsencrypt/accounts';
  await lab.guest('meta', `mv ${accounts} /root/production && systemctl restart pebble`, rootShell);
  const copy = { name: 'Copy the account', raw: `cp -aT /root/production ${accounts}` };
  write([copy, certbot('shop', '--webroot -w /var/www/html'), isIssued('shop')]);
  expect((await play(2)).hosts).toMatchObject([{ failure: { task: 'shop' } }]);
  edit({ vm_ansible: { local_tasks: false, skip: [copy.name] } });
  await lab.guest('meta', `rm -r ${accounts}`, rootShell);
  await play();
});
