import { execFileSync, spawnSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { type Lab, openLab } from '../../../lab/open-lab.ts';
import { until } from '../../../lab/until.ts';

const secret = randomBytes(12).toString('hex');
const env = { DB_PASSWORD: secret };
const steps: string[] = [];
let lab: Lab;

function manifest(): string {
  return `all:
  vars:
    vm_image: local-mini
    vm_cpu: 1
    vm_mem: 256MiB
    vm_disk: 1GiB
    vm_disks: []
    greeting: from-the-inventory
    vm_provision: [${steps.map((step) => `{ ${step} }`).join(', ')}]
  hosts:
    10.10.10.10: { nodename: meta }
    10.10.10.99: { vm_skip: true }
  children:
    pg-db: { hosts: { 10.10.10.11: { nodename: db } } }
`;
}

function addSteps(...added: string[]): void {
  steps.push(...added);
  writeFileSync(lab.manifest, manifest());
}

async function paddock(line: string, exit = 0) {
  const result = await lab.check(`${line} --json`, { env, exit });
  return { ...JSON.parse(result.stdout), stderr: result.stderr };
}

const inGuest = async (node, script) => (await lab.runGuest(node, script)).stdout;
const commandLines = () => inGuest('db', "cat /proc/[0-9]*/cmdline | tr '\\0' ' '");
const statusOf = async (name) => (await paddock('plan')).steps.find((step) => step.name === name).nodes[0].status;

/** Adds a step on `db` that counts its runs and then waits for a file. Returns the `up` that is in the middle of it. */
async function startGatedStep(name: string, options = '') {
  addSteps(
    `name: ${name}, hosts: db, ${options} run: 'echo run >>${name}.runs; sync; echo at-gate $PW; until [ -e ${name}.go ]; do sleep 0.2; done'`,
  );
  const up = lab.start(['up'], { env });
  await until('the step to start', () => up.stderr().includes('db | at-gate'), 120_000);
  return up;
}

beforeAll(() => {
  lab = openLab({ manifest: manifest(), isolateNetwork: true });
});
afterAll(() => lab.close());

test('up runs each kind of step in order, and a second up runs nothing', async () => {
  mkdirSync(join(lab.folder, 'conf'));
  writeFileSync(join(lab.folder, "conf/a b's"), 'copied\n');
  writeFileSync(
    join(lab.folder, 'set up.sh'),
    '\uFEFF#!/bin/sh\r\necho "$PADDOCK_NODE $PADDOCK_ADDRESSES_PG_DB $PADDOCK_INTERFACE" >>order\r\n',
  );
  const task = 'echo {{ greeting }} {{ paddock_private_interface }} >>order';
  writeFileSync(join(lab.folder, 'site.yml'), `- { hosts: all, gather_facts: false, tasks: [{ raw: '${task}' }] }\n`);
  addSteps(
    'name: script, script: set up.sh',
    'name: root, run: id -un >>order, sudo: true',
    'name: copy, copy: conf/, to: /etc/app',
    'name: wait, wait: cat /etc/app/a* >>order',
    'name: playbook, playbook: site.yml',
  );
  await paddock('up');
  expect((await paddock('up')).stderr).toBe('');
  for (const node of ['meta', 'db'])
    expect(await inGuest(node, 'cat order')).toBe(
      `${node} 10.10.10.11 private0\nroot\ncopied\nfrom-the-inventory private0\n`,
    );
});

test('a step sees the group that the previous step added, and a long command arrives whole', async () => {
  addSteps(
    'name: group, hosts: db, sudo: true, run: echo added:x:4242:dba >>/etc/group',
    `name: member, hosts: db, run: "id -G >groups; echo 'é\\\\n%s' >quoted"`,
    `name: long, hosts: db, run: printf ${'x'.repeat(5000)} >long`,
  );
  await paddock('up');
  expect(await inGuest('db', 'grep -c 4242 groups; cat quoted; wc -c <long')).toBe('1\né\\n%s\n5000\n');
});

test('a kill in the middle of a script is continued from the evidence, and its secret is found nowhere', async () => {
  const killed = await startGatedStep('killed', 'env: { PW: { from_env: DB_PASSWORD } },');
  const guestProcesses = await inGuest('db', 'cat /proc/[0-9]*/cmdline');
  const hostProcesses = execFileSync('ps', ['-eww', '-o', 'args'], { encoding: 'utf8' });
  expect(guestProcesses).toContain('paddock/steps');
  killed.child.kill('SIGKILL');
  await killed.finished;
  expect(await statusOf('killed')).toBe('running');
  const next = lab.start(['up'], { env });
  await until('the next up to follow the step', () => next.stderr().includes('db | at-gate ***'));
  await inGuest('db', 'touch killed.go');
  expect(await next.finished).toMatchObject({ exit: 0 });
  expect([await statusOf('killed'), await inGuest('db', 'cat killed.runs; sync')]).toEqual(['done', 'run\n']);
  const { lines } = await paddock('logs --source provision db');
  expect(lines).toContain('at-gate ***');
  expect([guestProcesses, hostProcesses, killed.stderr(), next.stderr(), next.stdout()].join()).not.toContain(secret);
  expect(spawnSync('grep', ['-rlF', '-f', '-', lab.home], { input: secret, encoding: 'utf8' })).toMatchObject({
    status: 1,
    stdout: '',
  });
});

test('Ctrl-C ends the step, and the next up runs it again', async () => {
  const up = await startGatedStep('interrupted');
  up.child.kill('SIGINT');
  expect(await up.finished).toMatchObject({ exit: 130 });
  expect(await statusOf('interrupted')).toBe('failed');
  await inGuest('db', 'touch interrupted.go');
  await paddock('up');
  expect(await inGuest('db', 'cat interrupted.runs')).toBe('run\nrun\n');
});

test('stop --force works during a step, whose outcome is then unknown', async () => {
  const up = await startGatedStep('stopped');
  await paddock('stop --force db');
  expect(await up.finished).toMatchObject({ exit: 1 });
  expect(await paddock('up', 4)).toMatchObject({ reason: 'step_outcome_unknown' });
  await paddock('provision --step stopped --mark-done');
  await paddock('up');
  expect(await inGuest('db', 'cat stopped.runs')).toBe('run\n');
});

test('a timeout ends all processes of the step and leaves the next step pending', async () => {
  addSteps(
    "name: slow, hosts: db, timeout: 3s, run: 'echo last words; sleep 987 & wait'",
    'name: later, hosts: db, run: x',
  );
  const { failures } = await paddock('up', 1);
  expect(failures).toMatchObject([{ node: 'db', reason: 'step_failed', command: { timedOut: true } }]);
  expect(failures[0].command.stderr).toContain('last words');
  expect(await statusOf('later')).toBe('pending');
  expect(await inGuest('db', 'cat /proc/[0-9]*/cmdline')).not.toContain('sleep\u0000987');
  steps.length -= 2;
});

test('the guest enforces a timeout after the connection has dropped', async () => {
  addSteps("name: alone, hosts: db, timeout: 20s, run: 'sleep 989 & while :; do echo tick; sleep 0.2; done'");
  const up = lab.start(['up'], { env });
  await until('the step to start', () => up.stderr().includes('db | tick'), 120_000);
  up.child.kill('SIGKILL');
  await up.finished;
  expect(await commandLines()).toContain('enforce_limit');
  await expect.poll(commandLines, { timeout: 60_000, interval: 1000 }).not.toMatch(/sleep 989|enforce_limit/u);
  expect(await inGuest('db', 'cd /var/lib/paddock/steps; tail -n 1 "$(ls -t *-* | head -n 1)"')).toBe('late\n');
  steps.pop();
});

test('a playbook whose plays match no host fails', async () => {
  writeFileSync(join(lab.folder, 'typo.yml'), '- { hosts: pg-bd, gather_facts: false, tasks: [{ raw: id }] }\n');
  addSteps('name: typo, playbook: typo.yml');
  expect(await paddock('up', 1)).toMatchObject({ reason: 'step_failed', command: { exitStatus: 0 } });
  steps.pop();
});

test('a restore rewinds the record, and reboot waits for the new boot', async () => {
  await paddock('snapshot save before');
  const bootId = 'cat /proc/sys/kernel/random/boot_id >>boots';
  addSteps(`name: reboot, hosts: db, run: ${bootId}, reboot: true`, `name: after, hosts: db, run: '${bootId} '`);
  await paddock('up');
  expect(await inGuest('db', 'sort -u boots | wc -l')).toBe('2\n');
  await paddock('snapshot restore before --yes');
  expect([await statusOf('stopped'), await statusOf('after')]).toEqual(['done', 'pending']);
  await paddock('provision');
  expect(await inGuest('db', 'sort -u boots | wc -l')).toBe('2\n');
});

// The mini guest has no Python, so a script stands in for Ansible.
test('a playbook on the control node gets the project, which export names, and one run for all nodes', async () => {
  mkdirSync(join(lab.folder, 'project/.git'), { recursive: true });
  writeFileSync(join(lab.folder, 'project/site.yml'), '[]\n');
  writeFileSync(join(lab.folder, 'project/ansible-playbook'), '#!/bin/sh\n{ echo "$@"; ls -A; } >>~/played\n', {
    mode: 0o755,
  });
  steps.push(
    'name: ansible, hosts: meta, copy: ansible-playbook, to: /usr/bin/',
    'name: control, playbook: site.yml, run_on: control',
  );
  steps.splice(0, steps.length - 2);
  writeFileSync(join(lab.folder, 'project/pigsty.yml'), manifest());
  await paddock('up -f project/pigsty.yml');
  expect((await inGuest('meta', 'cat played')).split('\n')).toEqual([
    expect.stringContaining('-i ./pigsty.yml --limit=10.10.10.10,10.10.10.11,localhost ./site.yml'),
    ...['ansible-playbook', 'pigsty.yml', 'site.yml', ''],
  ]);
  expect((await paddock('export lab.tar.gz')).stderr).toContain('~/paddock-project');
});

test('purge deletes the step logs', async () => {
  expect((await paddock('purge --yes')).stderr).not.toContain('provision.log');
  expect(spawnSync('find', [lab.home, '-name', 'provision.log'], { encoding: 'utf8' }).stdout).toBe('');
});
