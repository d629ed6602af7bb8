import { execFileSync, spawnSync } from 'node:child_process';
import { expect, test } from 'vitest';
import { parseManifest } from '../../../src/core/manifest/inventory.ts';
import { resolveManifest } from '../../../src/core/manifest/resolve.ts';
import { listTurns } from '../../../src/core/provision/blocks.ts';
import { convert } from './convert.ts';

const loop = (count: number, body: string) =>
  `(1..${count}).each do |i|\n config.vm.define "n#{i}" do |m|\n m.vm.network "private_network", ip: "192.168.56.1#{i}"\n${body}\n end\nend`;

/** Each step on each node, in the order of `up`. */
function listRuns(text: string) {
  const parsed = parseManifest(text, '/lab/paddock.yml');
  const lab = parsed.ok ? resolveManifest(parsed.value) : parsed;
  if (!lab.ok) throw new Error(JSON.stringify(lab.failures));
  const names = lab.value.nodes.map(({ spec }) => spec.name);
  return [...listTurns(lab.value.steps ?? [], names, names)].flatMap(({ step, nodes }) =>
    lab.value.nodes
      .filter(({ spec }) => nodes.includes(spec.name) && step.nodes.includes(spec.name))
      .map(({ spec, env }) => ({
        ...step,
        node: spec.name,
        env: { ...env, ...step.env, PADDOCK_NODE: spec.name, PADDOCK_ADDRESS: spec.address },
      })),
  );
}

const order = (text: string) => listRuns(text).map(({ node, name }) => `${node} ${name}`);

/** Runs the commands on this machine, and returns their output. */
function outputs(text: string): readonly string[] {
  return listRuns(text).map(({ action, args = [], env }) => {
    const words = typeof args === 'string' ? args : args.map((word) => `'${word}'`).join(' ');
    const options = { env: { PATH: process.env.PATH, ...env }, encoding: 'utf8' } as const;
    return execFileSync('bash', ['--norc', '-c', `set -- ${words}\n${action.command}`], options).trim();
  });
}

test('a loop of five machines is one short block, and a sixth needs only its host entry', async () => {
  const body = '%w[base runtime join].each { |s| m.vm.provision "shell", inline: "/opt/#{s}" }';
  const { text, vars, differences, notes } = await convert(loop(5, body));
  const steps = ['base', 'runtime', 'join'];
  expect(vars.vm_provision).toEqual([
    { serial: true, sudo: true, login: true, steps: steps.map((name) => ({ name, run: `/opt/${name}` })) },
  ]);
  expect(text.trimEnd().split('\n').length).toBeLessThanOrEqual(40);
  expect([differences, notes.length > 0, text.match(/^#/gmu)]).toEqual([[], true, ['#']]);

  const extended = text.replace(/^ {4}n5:.*\n/mu, '$&    n6: { ansible_host: 192.168.56.16 }\n');
  expect(order(extended)).toEqual([1, 2, 3, 4, 5, 6].flatMap((i) => steps.map((name) => `n${i} ${name}`)));
});

test('machines that share no step get a block each', async () => {
  const body = `config.vm.define("db") { |m| %w[store load].each { |s| m.vm.provision "shell", inline: s, env: { A: "1" } } }
${loop(2, '%w[serve check].each { |s| m.vm.provision "shell", inline: s, privileged: false }')}`;
  const { vars } = await convert(body);
  const steps = (...names: string[]) => names.map((name) => ({ name, run: name }));
  expect(vars.vm_provision).toEqual([
    { hosts: 'db', sudo: true, login: true, env: { A: '1' }, steps: steps('store', 'load') },
    { hosts: 'n', serial: true, login: true, steps: steps('serve', 'check') },
  ]);
});

test('the defaults of a block do not change a step that differs from them', async () => {
  const body = `%w[a b c d e].each { |s| m.vm.provision "shell", inline: s }
m.vm.provision "shell", inline: "user", privileged: false
m.vm.provision "file", source: "f", destination: "/opt/f"
m.vm.provision "ansible", playbook: "site.yml"
%w[f g].each { |s| m.vm.provision "shell", inline: s }`;
  const { text, vars } = await convert(loop(2, body), { f: '', 'site.yml': '' });
  expect(vars.vm_provision).toMatchObject([{ serial: true, sudo: true }]);
  expect(listRuns(text).flatMap(({ node, name, sudo }) => (sudo ? [] : `${node} ${name}`))).toEqual(
    ['n1', 'n2'].flatMap((node) => ['user', 'copy-f', 'site'].map((name) => `${node} ${name}`)),
  );
});

test('a playbook for all hosts ends a block', async () => {
  const body = `%w[a b].each { |s| m.vm.provision "shell", inline: s }
m.vm.provision "ansible", playbook: "site.yml", limit: "all" if i == 2`;
  const { text } = await convert(loop(3, body), { 'site.yml': '' });
  expect(
    order(text)
      .map((run) => run.replace(/-.*/u, ''))
      .join(),
  ).toBe('n1 a,n1 b,n2 a,n2 b,n1 site,n2 site,n3 site,n3 a,n3 b');
});

test('values that differ by machine become variables, and the steps print the same', async () => {
  const body = `m.vm.provision "shell", inline: 'echo "$1|$2|$3"', args: ["n#{i}", "192.168.56.1#{i}", "disk #{i * 2}"]
m.vm.provision "shell", inline: "echo 'id #{i * 2}' \\"eth#{i}x\\" n1"
m.vm.provision "shell", inline: "echo $ZONE $SAME", env: { ZONE: "zone #{'abc'[i - 1]}", SAME: "x" }`;
  const { text, steps, hosts } = await convert(loop(3, body));
  expect(steps).toMatchObject([
    { args: '$PADDOCK_NODE $PADDOCK_ADDRESS "disk ${VM_NUMBER?}"' },
    { run: expect.stringContaining(`echo 'id '"\${VM_NUMBER?}" "eth\${VM_NUMBER_2?}x" n1`) },
    { env: { SAME: 'x' } },
  ]);
  expect(hosts.n2.vm_env).toEqual({ VM_NUMBER: '4', VM_NUMBER_2: '2', ZONE: 'zone b' });
  expect(outputs(text)).toEqual(
    [1, 2, 3].flatMap((i) => [
      `n${i}|192.168.56.1${i}|disk ${i * 2}`,
      `id ${i * 2} eth${i}x n1`,
      `zone ${'abc'[i - 1]} x`,
    ]),
  );
});

test('a step fails on a node that lacks its variable', async () => {
  const { steps } = await convert(loop(3, 'm.vm.provision "shell", inline: "echo port=80#{i}0"'));
  const run = (env) =>
    spawnSync('bash', ['-c', steps[0].run], { env, encoding: 'utf8', stdio: ['ignore', 'pipe', 'pipe'] });
  expect(run({ VM_NUMBER: '8040' })).toMatchObject({ status: 0, stdout: 'port=8040\n' });
  expect(run({})).toMatchObject({ stdout: '', stderr: expect.stringContaining('VM_NUMBER') });
  expect(run({}).status).not.toBe(0);
});

test('a function that is passed to another shell keeps its values', async () => {
  const inline = String.raw`f() { echo id #{i}; }; env -i bash -c \"$(declare -f f); f\"`;
  const { text } = await convert(loop(3, `m.vm.provision "shell", inline: "${inline}"`));
  expect(outputs(text)).toEqual(['id 1', 'id 2', 'id 3']);
});

test('a value stays in its step if a variable would change a result', async () => {
  const body = `m.vm.provision "shell", inline: "cat <<'E'\\n#{i}\\nE"
m.vm.provision "shell", inline: "echo {1..#{i}}"
m.vm.provision "shell", inline: "v#{i}=set; echo $v1"
m.vm.provision "shell", inline: "echo $ID", env: { ID: i }
m.vm.provision "shell", inline: "echo \${ID-unset}"`;
  const { text } = await convert(loop(2, body));
  expect(text).not.toContain('vm_env');
  expect(outputs(text)).toEqual(['1', '1', 'set', '1', 'unset', '2', '1 2', '', '2', 'unset']);
});
