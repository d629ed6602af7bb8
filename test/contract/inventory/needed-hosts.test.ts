import { readFileSync, writeFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { parse, stringify } from 'yaml';
import { writeProject } from '../../lab/provision/ansible-project.ts';
import { openCommandLine } from './command-line.ts';

const hosts = 'web\n[gates]\ngate ansible_host=gate.example.org';
const gather = { setup: {}, delegate_to: '{{ item }}', delegate_facts: true, loop: '{{ groups["gates"] }}' };
const render = { template: { src: 'peers.j2', dest: '/etc/peers' } };
const project = (tasks, files = {}) => ({
  'inv/hosts': hosts,
  'site.yml': stringify([{ hosts: 'web', tasks }]),
  'templates/peers.j2': '{% for g in groups["gates"] %}\n{{ hostvars[g].ansible_facts["default_ipv4"] }}\n{% endfor %}',
  ...files,
});
const init = (from = 'inv/hosts') => `init --from ${from} --rehearsal --limit web`;

async function findingsOf({ run }, from?) {
  const { findings } = JSON.parse((await run(`${init(from)} --json`)).stdout);
  return findings.filter(({ level, kind }) => level === 'behavior' && kind === 'inventory');
}

test('a delegation to a host does not hide that a template reads its facts', async () => {
  const files = project([gather, render, gather]);
  expect(await findingsOf(openCommandLine(files))).toMatchObject([
    { setting: 'gate', file: 'site.yml' },
    { setting: 'gate', file: 'templates/peers.j2', line: 2, message: expect.not.stringContaining('skip') },
  ]);
  const { stdout, stderr } = await openCommandLine(files).run(init());
  expect(stdout + stderr).toMatch(/site\.yml:\d+: gate: .*templates\/peers\.j2:2: gate: /su);
});

test('a fact that one host of a group lacks does not hide a fact that another lacks', async () => {
  const loop = (fact) => `{% for g in groups.gates %}{{ hostvars[g].${fact} }}{% endfor %}\n`;
  const files = project([render], {
    'inv/hosts': `${hosts}\nedge ansible_host=192.0.2.7`,
    'templates/peers.j2': ['ansible_fqdn', 'ansible_default_ipv4.address', 'ansible_eth0'].map(loop).join(''),
  });
  expect(await findingsOf(openCommandLine(files))).toMatchObject([
    { setting: 'edge', line: 1 },
    { setting: 'gate', line: 2 },
  ]);
});

test.each([
  ['an inventory file', 'inv/hosts', {}, /overrides: lab\/ .* lab\/inv\/host_vars\/gate\.yml$/u],
  ['an inventory directory', 'inv', {}, / lab\/inv\/host_vars\/gate\.yml$/u],
  ['an inventory beside the manifest', 'hosts', { hosts }, / lab\/host_vars\/gate\.yml$/u],
  ['several hosts', 'inv/hosts', { 'inv/hosts': `${hosts}\nedge` }, / lab\/inv\/host_vars\/<host>\.yml$/u],
  [
    'a host with variables',
    'inv/hosts',
    { 'inv/host_vars/gate.yml': 'a: 1' },
    / lab\/inv\/host_vars\/gate\/facts\.yml$/u,
  ],
])('the finding about facts names the override for %s', async (_, from, files, advice) => {
  expect(await findingsOf(openCommandLine(project([render], files)), from)).toMatchObject([
    { message: expect.stringMatching(advice) },
  ]);
});

test("the finding about facts uses the manifest's overrides, and ends when they supply the facts", async () => {
  const commandLine = openCommandLine(project([render], { 'trial/inv/host_vars/gate.yml': 'colour: blue' }));
  await commandLine.run(init());
  const manifest = parse(readFileSync(commandLine.file, 'utf8'));
  manifest.all.vars.vm_ansible.overrides = 'trial';
  writeFileSync(commandLine.file, stringify(manifest));
  expect(await findingsOf(commandLine)).toMatchObject([
    { message: expect.stringMatching(/or put .* trial\/inv\/host_vars\/gate\.yml$/u) },
  ]);
  writeProject(commandLine.root, { 'trial/inv/host_vars/gate.yml': 'ansible_facts: { default_ipv4: {} }' });
  expect(await findingsOf(commandLine)).toEqual([]);
});
