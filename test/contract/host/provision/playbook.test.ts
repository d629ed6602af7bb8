// Real Ansible with a stand-in for ssh, which runs each command here unless its route has a proxy.
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, expect, test } from 'vitest';
import { createStepHost } from '../../../../src/host/provision/step-host.ts';
import { createPrograms } from '../../../../src/host/system/exec.ts';
import { temporaryDirectory } from '../../../fakes/temporary-directory.ts';
import { ansibleScripts } from '../../../lab/provision/ansible-project.ts';
import { valueOf } from '../../../unit/engine/lab.ts';
import { provisioningOf } from '../../../unit/engine/provision/steps-lab.ts';
import { sshStandIn } from './playbook-step.ts';

const manifest = `all:
  hosts:
    a: { ansible_host: 10.10.10.10 }
    b: { ansible_host: 10.10.10.11 }
    down: { ansible_host: 10.10.10.12 }
    balancer: { ansible_host: 10.10.10.98, ansible_ssh_port: 22, ansible_ssh_args: -C, vm_skip: true }
    10.10.10.99: { vm_skip: true }
    builder: { ansible_connection: local }
`;
const { nodes, blockedHosts } = provisioningOf(manifest);
const hosts = nodes.map((node, index) => ({
  ...node,
  connection: node.name === 'down' ? null : { uuid: node.name, user: 'dba', port: 2200 + index },
}));
let cwd = '';
let env = {};

const write = (name, text) => writeFileSync(join(cwd, name), text, { mode: name === 'ssh' ? 0o755 : 0o644 });
const writeTasks = (tasks) => write('site.yml', JSON.stringify([{ hosts: 'a', gather_facts: false, tasks }]));
const delegateTo = (...names) =>
  writeTasks(names.map((name) => ({ raw: `echo ${name} >>result`, delegate_to: name, ignore_unreachable: true })));
const result = () => readFileSync(join(cwd, 'result'), 'utf8');

async function runOnHost(peers = []) {
  let output = '';
  const layout = { home: cwd, cache: join(cwd, 'cache'), runtimeDirectories: [], absolute: (path) => join(cwd, path) };
  const end = await createStepHost(createPrograms(), env, layout, ansibleScripts).runPlaybook({
    ...{ hosts, blockedHosts, peers, variables: {}, timeoutSeconds: 110, signal: new AbortController().signal },
    facts: { nodes: [] },
    inventory: { directory: cwd, path: null, text: manifest },
    arguments: ['--limit=a,localhost', 'site.yml'],
    onOutput: (text) => (output += text),
  });
  expect(valueOf(end), output).toEqual({ kind: 'exit', status: 0 });
}

beforeEach(() => {
  cwd = temporaryDirectory('paddock-playbook-');
  write('ssh', sshStandIn);
  env = {
    PATH: `${cwd}:${process.env.PATH}`,
    HOME: cwd,
    LANG: 'C.UTF-8',
    ANSIBLE_REMOTE_TMP: cwd,
  };
});

test('on the host, a delegated task reaches only nodes and this machine', async () => {
  delegateTo('balancer', '10.10.10.99', 'unlisted.invalid', 'down', 'b', 'localhost', 'builder');
  await runOnHost();
  expect(result()).toBe('b\nlocalhost\nbuilder\n');
});

test('a playbook has the facts of a peer, even if another peer is unreachable', async () => {
  // The real module would query this machine's name servers.
  mkdirSync(join(cwd, 'modules'));
  write('modules/setup', `#!/bin/sh\nprintf '{"ansible_facts": {"port": %s}}' "$(echo "$ROUTE" | cut -d ' ' -f 3)"\n`);
  write('ansible.cfg', '[defaults]\nlibrary = modules\n[ssh_connection]\ntransfer_method = piped\n');
  const task = { raw: 'echo {{ hostvars.b.ansible_facts.port }} >>result' };
  write('site.yml', JSON.stringify([{ hosts: 'a,localhost', gather_facts: false, tasks: [task] }]));
  await runOnHost(['down', 'b']);
  expect(result()).toBe('2201\n2201\n');
});
