import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { parse } from 'yaml';
import { maxManagedHosts } from '../../../src/core/manifest/validate.ts';
import { checkout } from '../../lab/checkout.ts';
import { firstRows } from '../../setup/tiers.ts';
import { openCommandLine } from './command-line.ts';
import { convert } from './convert.ts';

const script = 'paddock-letsencrypt.sh';
const example = (name) => readFileSync(join(checkout, 'examples', 'certificates', name), 'utf8');
const project = (task = 'apt: name=certbot', files = {}) => ({
  hosts: 'web ansible_host=203.0.113.1\ndb ansible_host=203.0.113.2',
  'site.yml': `- hosts: web\n  tasks:\n    - ${task}\n- hosts: db\n  tasks:\n    - ping:\n`,
  ...files,
});
const rehearse = (files, options = {}) => convert(files, { isRehearsal: true, internet: ['packages'], ...options });

test('init adds the node, the steps and the script of the example', async () => {
  const { run, root, file } = openCommandLine(project());
  const { exit, stdout } = await run('init --from hosts --image d12 --rehearsal');
  const [written, shipped] = [readFileSync(file, 'utf8'), example('paddock.yml')].map((text) => parse(text).all);
  expect(exit).toBe(0);
  expect(stdout).toContain('note: site.yml:3: certbot: added the node letsencrypt');
  expect(stdout).toContain(`wrote ${script}`);
  expect(Object.keys(written.hosts)).toEqual(['web', 'db', 'letsencrypt']);
  expect(written.hosts.letsencrypt).toEqual(shipped.hosts.letsencrypt);
  expect(written.vars.vm_provision).toEqual([
    expect.objectContaining({ name: 'package-lists' }),
    ...shipped.vars.vm_provision,
    expect.objectContaining({ name: 'site', hosts: '!letsencrypt' }),
  ]);
  expect(readFileSync(join(root, script), 'utf8')).toBe(example(script));

  const repeated = await run('init --from hosts --image d12 --rehearsal --json');
  expect(JSON.parse(repeated.stdout)).toMatchObject({ complete: true, findings: [] });
  writeFileSync(join(root, script), 'edited');
  expect((await run('init --from hosts --mem 1GiB')).stdout).toContain('rewrote');
  expect(readFileSync(join(root, script), 'utf8')).toBe('edited');
});

test.each(
  firstRows(1, [
    ['another script', { [script]: '' }, 'kept'],
    ['no script', {}, 'written'],
    ['the same script', { [script]: example(script) }, 'unchanged'],
    ['a directory', { [`${script}/file`]: '' }, 'kept'],
  ]),
)('init reports what it did with %s', async (_, files, action) => {
  const { run, root } = openCommandLine(project(undefined, files));
  const { exit, stdout, stderr } = await run('init --from hosts --rehearsal --json');
  const { companions, findings } = JSON.parse(stdout);
  expect([exit, companions]).toEqual([0, [{ file: join(root, script), action }]]);
  expect(stderr.includes(script)).toBe(action === 'kept');
  expect(JSON.stringify(findings)).not.toContain(script);
});

test('an existing manifest gets a note, and no file', async () => {
  const { run, root } = openCommandLine(project('ping:'));
  await run('init --from hosts --rehearsal');
  writeFileSync(join(root, 'site.yml'), project()['site.yml']);
  const { exit, stdout } = await run('init --from hosts --rehearsal');
  expect([exit, existsSync(join(root, script))]).toEqual([0, false]);
  expect(stdout).toContain('examples/certificates');
});

test.each([
  ['command: /opt/certbot/bin/certbot renew', true],
  ['community.crypto.acme_certificate: { csr: a }', true],
  ['apt: name=python3-certbot-nginx', true],
  ['service: name=caddy', true],
  ['command: /root/.acme.sh/acme.sh --issue', true],
  ['include_role: { name: acme.site.lets_encrypt }', true],
  ['stat: path=/etc/letsencrypt/live', false],
  ['user: name=legolas group=acme', false],
  ['ping:\n# certbot is gone', false],
])('%j needs the node: %s', (task, isNeeded) => {
  expect('letsencrypt' in rehearse(project(task)).hosts).toBe(isNeeded);
});

test.each([
  ['packages: [nginx, certbot]', true],
  ['packages:\n  - "python3-certbot-nginx"', true],
  ['packages: caddy', true],
  ['web_root: /var/www/certbot', false],
])('%j in group_vars needs the node: %s', (variables, isNeeded) => {
  const files = project('apt: name={{ packages }}', { 'group_vars/all.yml': variables });
  expect('letsencrypt' in rehearse(files).hosts).toBe(isNeeded);
});

test('only the selected plays of a rehearsal count', () => {
  const files = project(undefined, { 'group_vars/all.yml': 'certbot_email: admin@example.com' });
  expect(rehearse(files, { limit: 'db' }).nodes).not.toContain('letsencrypt');
  expect(convert(files).nodes).not.toContain('letsencrypt');
});

test.each([
  ['without internet access', project(), { internet: false }],
  ['that is full', project(undefined, { hosts: `web\ndb\nnode[3:${maxManagedHosts}]` }), {}],
])('a lab %s gets only a note', (_, files, options) => {
  const { nodes, notes } = rehearse(files, options);
  expect(nodes).not.toContain('letsencrypt');
  expect(notes).toContain('site.yml:3 certbot');
});

test("the node avoids the project's names and addresses, and keeps its address", () => {
  const files = project(undefined, { hosts: '[letsencrypt]\nweb vip=10.10.10.240\ndb' });
  const { nodes, lab } = rehearse(files);
  expect(nodes).toContain('letsencrypt-2 10.10.10.239');
  expect(rehearse({ ...files, hosts: '[letsencrypt]\nweb\ndb' }, { replaced: lab }).nodes).toBe(nodes);
});

test.each([
  ['ubuntu:24.04', 'ubuntu:24.04'],
  ['el9', 'd13'],
  ['local-company', 'd13'],
])('beside %s, the node runs %s', (image, chosen) => {
  expect(rehearse(project(), { image }).hosts.letsencrypt.vm_image).toBe(chosen);
});

test.each(['apt: name=python3-certbot-dns-cloudflare', 'command: certbot certonly --dns-route53'])(
  'the DNS plugin of %j gets a note of its own',
  (task) => {
    expect(rehearse(project(task)).notes).toContain('site.yml:3 DNS plugin');
  },
);
