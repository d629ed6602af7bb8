// The options of a playbook step, from the manifest to real Ansible.
import { execFileSync } from 'node:child_process';
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, describe, expect, test } from 'vitest';
import { packRole } from '../../../fakes/galaxy-role.ts';
import { temporaryDirectory } from '../../../fakes/temporary-directory.ts';
import { firstRows, releaseTest } from '../../../setup/tiers.ts';
import { writeProject } from '../../../lab/provision/ansible-project.ts';
import { runPlaybookStep } from './playbook-step.ts';

const inventory = `
[web]
a ansible_host=old.invalid ansible_port=2222 ansible_user=old ansible_private_key_file=old color=red
b ansible_ssh_host=old.invalid ansible_ssh_port=2222 ansible_ssh_user=old ansible_ssh_private_key_file=old ansible_connection=local
short ansible_host=short.invalid ansible_port=22
long ansible_ssh_host=long.invalid ansible_ssh_port=22 ansible_ssh_args=-C
[tools]
builder ansible_connection=local
`;
const values = String.raw`
          <<: { merged: 1, flag: overridden }
          flag: no
          nested: { list: [0644, "0644", 1_000, 1.50, 1e3, 1:20, ~, y, [], {}], 80: !!str 5, empty: }
          text: "it's \"é😀\" $HOME \\ \x85 #: \n"
          block: |
            one
              two
          jinja: "{{ inventory_hostname }}-{{ merged + 1 }}"
          literal: !unsafe "{{ kept }}"
          shared: from-step`;
let root = '';
let generation = 0;
let results = [];

const write = (name, text) => writeFileSync(join(root, 'project', name), text);
const result = () => readFileSync(join(root, 'result'), 'utf8');

/** Runs the step on the node `a`, which is also the control node. Returns the exit status and the output. */
async function runStep(runOn: string, options: string, ...plays: object[]) {
  write('site.yml', JSON.stringify(plays.map((play) => ({ gather_facts: false, ...play }))));
  write(
    'paddock.yml',
    `all:
  hosts: { a: { ansible_host: 10.10.10.10 }, b: { ansible_host: 10.10.10.11 }, skipped: { vm_skip: true } }
  vars:
    vm_provision:
      - name: site
        playbook: site.yml
        ${options.includes('hosts:') ? '' : 'hosts: a'}
        run_on: ${runOn}
        ${options}
`,
  );
  return runPlaybookStep(root, { generation, results });
}

beforeEach(() => {
  root = temporaryDirectory('paddock-playbook-');
  writeProject(root, { 'lab/keys/login': '' });
  results = [];
  for (const name of ['project', 'tmp']) mkdirSync(join(root, name));
});

describe.each(
  firstRows(1, [
    ['host', /^a red dba 127.0.0.1 2200 login\nb red dba 127.0.0.1 2201 login\nbuilder red\nlocalhost red\n$/u],
    [
      'control',
      /^a red dba 10.10.10.10 22 paddock_control\nb red dba 10.10.10.11 22 paddock_control\nbuilder red\nlocalhost red\n$/u,
    ],
  ]),
)('with run_on: %s', (runOn, reached) => {
  test('an inventory adds groups and variables, but neither routes nor hosts', async () => {
    write('my hosts.ini', inventory);
    const tasks = ['a', 'b', 'short', 'long', 'builder', 'localhost'].map((name) => ({
      raw: `echo ${name} {{ color }} $ROUTE >>${root}/result`,
      delegate_to: name,
      ignore_unreachable: true,
      tags: ['chosen'],
    }));
    const play = { hosts: 'web', tasks: [...tasks, { fail: {} }] };
    const { status, output } = await runStep(runOn, `args: -i 'my hosts.ini' --tags chosen`, play);
    expect(status, output).toBe(0);
    expect(result()).toMatch(reached);
  });

  test('the variables of a play move no connection, and only nodes are reached', async () => {
    const tasks = ['b', 'skipped', 'unlisted.invalid'].map((name) => ({
      raw: `echo $ROUTE >>${root}/result`,
      delegate_to: name,
      ignore_unreachable: true,
    }));
    const vars = {
      ansible_ssh_host: 'real.invalid',
      ansible_ssh_port: 2022,
      ansible_ssh_user: 'app',
      ansible_ssh_common_args: '-J jump.invalid -o ProxyCommand=proxy',
    };
    const alias = { hosts: 'a', tasks: [{ ...tasks[0], delegate_to: 'b-alias' }] };
    const { status, output } = await runStep(runOn, '', { hosts: 'a', vars, tasks }, alias);
    expect(status, output).toBe(0);
    expect(result().match(/^\S+ \S+ \S+/gmu)).toEqual(
      runOn === 'host' ? ['app 127.0.0.1 2201'] : ['app 10.10.10.11 22', 'dba 10.10.10.11 22'],
    );
  });

  releaseTest('cached facts pass to the next step, are gathered again for a copy, and end with the node', async () => {
    writeProject(join(root, 'project'), {
      'ansible.cfg':
        '[defaults]\nfact_caching = yaml\nfact_caching_connection = facts\ngathering = smart\nlibrary = modules\n[ssh_connection]\ntransfer_method = piped\n',
      'modules/setup': `#!/bin/sh\necho gathered >>${root}/result; echo '{"ansible_facts": {}}'`,
    });
    const tasks = [
      { raw: `echo {{ color | default('none') }} >>${root}/result` },
      { set_fact: { color: 'red', cacheable: true } },
    ];
    const play = async () => {
      writeFileSync(join(root, 'result'), '');
      const { status, output } = await runStep(runOn, '', {
        hosts: 'a',
        gather_facts: undefined,
        vars: { ansible_remote_tmp: root },
        tasks,
      });
      expect(status, output).toBe(0);
      results = [{ step: 'site', digest: 'digest', status: 'done', at: new Date().toISOString() }];
      return result();
    };
    expect(await play()).toBe('gathered\nnone\n');
    expect(await play()).toBe('red\n');
    generation += 1;
    expect(await play()).toBe('gathered\nred\n');
    generation += 1;
    results = [];
    expect(await play()).toBe('gathered\nnone\n');
    expect(readdirSync(join(root, runOn === 'host' ? 'project' : 'paddock-project'))).not.toContain('facts');
  });

  releaseTest('extra_vars have the types that Ansible gives them, and leave no file', async () => {
    write('vars.yml', 'shared: from-file');
    const content = '{{ [merged, flag, nested, text, block, jinja, literal, shared] | to_json }}';
    const tasks = [{ copy: { content, dest: join(root, 'result') }, delegate_to: 'localhost' }];
    const options = `args: [--extra-vars, "@vars.yml"]\n        extra_vars:${values}`;
    const { status, output } = await runStep(runOn, options, { hosts: 'a', vars: { flag: 'play' }, tasks });
    expect(status, output).toBe(0);
    expect(JSON.parse(result())).toEqual([
      ...[1, false, { list: [420, '0644', 1000, 1.5, '1e3', 80, null, 'y', [], {}], 80: '5', empty: null }],
      ...['it\'s "é😀" $HOME \\ \u0085 #: \n', 'one\n  two\n', 'a-2', '{{ kept }}', 'from-file'],
    ]);
    expect(readdirSync(join(root, 'tmp'))).toEqual([]);
  });

  releaseTest("a rehearsal decrypts the step's extra_vars and a listed file, but no other vault", async () => {
    write('password', 'production');
    const vault = execFileSync('sh', ['-c', 'ansible-vault encrypt_string --vault-password-file password real | cat'], {
      cwd: join(root, 'project'),
      env: { PATH: process.env.PATH, HOME: root, LC_ALL: 'C.UTF-8' },
      encoding: 'utf8',
      stdio: 'pipe',
    });
    for (const name of ['listed', 'other']) write(`${name}.yml`, `${name}: ${vault}`);
    const options = `args: [--vault-password-file, password]
        extra_vars:
          own: ${vault.replaceAll('\n', '\n  ')}
    vm_ansible: { local_tasks: false, real_vaults: listed.yml }`;
    const tasks = ['own', 'listed', 'other'].map((name) => ({ debug: { msg: `${name} is {{ ${name} }}` } }));
    const { output } = await runStep(runOn, options, { hosts: 'a', vars_files: ['listed.yml', 'other.yml'], tasks });
    expect(output.match(/\w+ is real/gu), output).toEqual(['own is real', 'listed is real']);
    expect(output).toContain('lab/other.yml');
  });

  const localPlay = () => ({ hosts: 'localhost', tasks: [{ raw: `echo local >>${root}/result` }] });

  releaseTest('the step installs its roles first, and can skip the plays for localhost', async () => {
    write('my roles.yml', packRole(root, join(root, 'result')));
    const options = `localhost: false\n        galaxy: install -r 'my roles.yml' -p roles`;
    const { status, output } = await runStep(runOn, options, localPlay(), { hosts: 'a', roles: ['greeter'] });
    expect(status, output).toBe(0);
    expect(result()).toBe('hello\n');
  });

  for (const localhost of [true, false])
    releaseTest(`with localhost: ${localhost}, the playbook gets the facts of a peer`, async () => {
      const tasks = [{ raw: `echo {{ hostvars.b.ansible_system }} >>${root}/result` }];
      const options = `hosts: all\n        localhost: ${localhost}`;
      const { status, output } = await runStep(runOn, options, localPlay(), { hosts: 'all', tasks });
      expect(status, output).toBe(0);
      expect(result()).toBe(localhost ? 'local\nLinux\n' : 'Linux\n');
    });

  releaseTest('the playbook does not run after ansible-galaxy has failed', async () => {
    const { status, output } = await runStep(runOn, 'galaxy: install -r gone.yml', localPlay());
    expect([status, output]).toEqual([1, expect.stringContaining('gone.yml')]);
    expect(readdirSync(root)).not.toContain('result');
  });

  releaseTest('a missing inventory fails the step', async () => {
    const { status, output } = await runStep(runOn, 'args: [-i, gone.ini]', { hosts: 'a', tasks: [] });
    expect([status, output]).toEqual([1, expect.stringContaining('gone.ini')]);
  });
});

for (const [setting, seconds] of [
  ['', '60'],
  ['timeout = 7', '7'],
])
  releaseTest(`with "${setting}" in ansible.cfg, a login may take ${seconds} seconds`, async () => {
    write('ansible.cfg', `[defaults]\n${setting}\n`);
    const raw = `printf {{ lookup('config', 'DEFAULT_TIMEOUT') }} >${root}/result`;
    await runStep('host', '', { hosts: 'a', tasks: [{ raw }] });
    expect(result()).toBe(seconds);
  });
