// Variables and facts that the overrides supply for a host without a node.
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { pasteFacts, writeProject } from '../../../lab/provision/ansible-project.ts';
import { watchFiles } from '../../../lab/provision/local-tasks.ts';
import { releaseTest } from '../../../setup/tiers.ts';
import { openComputer, say } from './rehearsal.ts';

const inventory = { 'inv/hosts': '[gates]\ngate ansible_host=gate.example.org\n[web]\na', hosts: '' };
const args = ['-i', 'inv/hosts'];
const warningsOf = ({ reported }) =>
  reported('warning')
    .map(({ text }) => text)
    .filter((text) => !text.startsWith('left out'));

releaseTest('an override works although the project has no host_vars or group_vars', async () => {
  const { project, run, write } = openComputer();
  const gate = 'hostvars.gate';
  write(
    [say(`{{ ${gate}.colour }} {{ ${gate}.shape }} {{ size }} {{ ${gate}.ansible_default_ipv4.address }} {{ both }}`)],
    {
      ...inventory,
      'lab/inv/host_vars/gate.yml': 'colour: blue\nansible_host: 192.0.2.7',
      'lab/inv/group_vars/gates/main.yml': 'colour: red\nshape: "{{ colour }}-round"',
      'lab/group_vars/all.yml': 'size: 3\nboth: group',
      'lab/host_vars/a.yml': 'both: host',
    },
  );
  const changes = watchFiles(project);
  const ended = await run({ localTasks: [], overrides: join(project, 'lab') }, { args });
  expect([ended.said, warningsOf(ended), changes()], ended.output).toEqual([
    ['blue blue-round 3 192.0.2.7 host'],
    [],
    [],
  ]);
  expect(new Set(ended.reported('override').map(({ file }) => file)).size).toBe(4);
});

test('ansible_facts in an override joins the stated facts, in both spellings', async () => {
  const { project, run, write } = openComputer();
  const tasks = [
    { setup: {}, delegate_to: 'gate', delegate_facts: true },
    say('{{ hostvars.gate.ansible_facts.default_ipv4.address }} {{ hostvars.gate.ansible_facts.fqdn }}'),
    say('{{ hostvars.gate.ansible_eth1.mtu }} {{ hostvars.gate.ansible_facts.eth1.active }}'),
    say('{{ hostvars.gate.ansible_local.site }} {{ hostvars.gate.kept }} {{ ansible_facts.eth1 | default("-") }}'),
  ];
  write(tasks, {
    ...inventory,
    'inv/host_vars/gate.yml': 'kept: 1',
    'lab/inv/host_vars/gate/facts.yml': {
      ansible_facts: {
        default_ipv4: { address: '192.0.2.7' },
        ansible_eth1: { mtu: 9000 },
        ansible_local: { site: 'x' },
      },
    },
    'lab/inv/group_vars/all.yml': { ansible_facts: { eth1: { mtu: 1500, active: true } } },
  });
  const ended = await run({ localTasks: [], overrides: join(project, 'lab') }, { args });
  expect([ended.said, warningsOf(ended)], ended.output).toEqual([
    ['192.0.2.7 gate.example.org', '9000 True', 'x 1 -'],
    [],
  ]);
  expect(ended.output).not.toMatch(/reserved/u);
});

const reads = [
  'hostvars[g].ansible_facts["eth1"].ipv4.address',
  'hostvars[g]["ansible_" + "wg0"].ipv4.address',
  'hostvars[g].ansible_default_ipv4.gateway',
  'groups.gates | map("extract", hostvars, ["ansible_facts", "distribution"]) | join',
];
const template = `{% for g in groups.gates %}${reads.map((text) => `{{ ${text} }}`).join(' ')} {{ hostvars[g].kept | default(0) }}{% endfor %}`;

for (const [files, file, kept] of [
  [{}, 'lab/inv/host_vars/gate.yml', 0],
  [{ 'inv/host_vars/gate.yml': 'kept: 1' }, 'lab/inv/host_vars/gate/facts.yml', 1],
  [{ 'inv/host_vars/gate/main.yml': 'kept: 1' }, 'lab/inv/host_vars/gate/facts.yml', 1],
  [{ 'inv/host_vars/gate.yml': 'kept: 1', 'lab/inv/host_vars/gate.yml': 'kept: 2\n' }, 'lab/inv/host_vars/gate.yml', 2],
])
  releaseTest(`the pasted examples supply each missing fact, with the files [${Object.keys(files)}]`, async () => {
    const { root, project, run, write } = openComputer();
    write([{ template: { src: 'peers.j2', dest: `${root}/peers` } }], {
      ...inventory,
      ...files,
      'peers.j2': template,
    });
    const overrides = join(project, 'lab');
    const attempt = () => run({ localTasks: [], ...(existsSync(overrides) && { overrides }) }, { args });
    for (const fact of ['eth1', 'wg0', 'default_ipv4', 'distribution']) {
      const ended = await attempt();
      const warnings = warningsOf(ended);
      expect(warnings, ended.output).toEqual([
        expect.stringContaining(`gate has no node, so it lacks the fact ${fact}.`),
      ]);
      expect(warnings[0].includes('overrides: lab/')).toBe(!existsSync(overrides));
      expect(pasteFacts(project, warnings[0])).toBe(file);
    }
    const ended = await attempt();
    expect([ended.exitCode, warningsOf(ended)], ended.output).toEqual([0, []]);
    expect(readFileSync(`${root}/peers`, 'utf8')).toBe(`198.51.100.10 198.51.100.10 198.51.100.1 Debian ${kept}`);
  });

for (const task of [
  say('{{ hostvars.gate.ansible_eth1.ipv4.address }}'),
  say('x', { when: 'hostvars.gate.ansible_facts.eth1.active' }),
  say('{{ item }}', { loop: '{{ hostvars.gate.ansible_facts.eth1.ipv6 }}' }),
  say('{{ hostvars[item].ansible_facts.eth1.ipv4.address }}', { loop: ['gate'] }),
])
  releaseTest(`the missing fact is named for ${JSON.stringify(task)}`, async () => {
    const { run, write } = openComputer();
    write([task], inventory);
    const ended = await run({ localTasks: [] }, { args });
    expect(warningsOf(ended), ended.output).toEqual([expect.stringContaining('lacks the fact eth1.')]);
  });

for (const [own, file] of [
  [null, 'lab/inv/host_vars/gate.yml'],
  ['inv/host_vars/gate.yaml', 'lab/inv/host_vars/gate.yaml'],
  ['inv/host_vars/gate/main.yml', 'lab/inv/host_vars/gate/facts.yml'],
])
  releaseTest(`the pasted example supplies a registered variable, beside ${own}`, async () => {
    const { project, run, write } = openComputer();
    write([say('{{ hostvars.gate.key }} {{ hostvars.gate.kept | default(0) }}')], {
      ...inventory,
      ...(own && { [own]: 'kept: 1\n' }),
    });
    const [warning] = warningsOf(await run({ localTasks: [] }, { args }));
    const copied = /copy (\S+) and/u.exec(warning)?.[1];
    if (copied) writeProject(project, { [file]: readFileSync(join(project, copied), 'utf8') });
    expect(pasteFacts(project, warning)).toBe(file);
    const ended = await run({ localTasks: [], overrides: join(project, 'lab') }, { args });
    expect([ended.said, warningsOf(ended)], ended.output).toEqual([[`example ${own ? 1 : 0}`], []]);
  });

releaseTest('another failure gets no advice about facts, and facts that are no mapping get a warning', async () => {
  const { project, run, write } = openComputer();
  const tasks = [
    say('{{ hostvars.gate.ansible_eth1.ipv4 }}', { ignore_errors: true }),
    say('{{ hostvars.gate.ansible_host }} {{ hostvars.gate.ansible_eth1 | default(1) }} {{ {}.port }}'),
  ];
  write(tasks, inventory);
  writeProject(project, { 'lab/inv/host_vars/gate.yml': 'ansible_facts: [eth1]' });
  const ended = await run({ localTasks: [], overrides: join(project, 'lab') }, { args });
  expect([ended.exitCode, warningsOf(ended)], ended.output).toEqual([2, [expect.stringContaining('not a mapping')]]);
});
