/** @module-tag root */
// Commands that are interrupted, or whose connection to the server fails.
import { execFileSync } from 'node:child_process';
import { setTimeout as sleep } from 'node:timers/promises';
import fc from 'fast-check';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { remoteCli } from '../../lab/remote/remote-cli.ts';
import { openRemoteHosts, type RemoteHosts } from '../../lab/remote/remote-hosts.ts';
import { twoNodes } from '../../lab/two-nodes.ts';
import { until } from '../../lab/until.ts';
import { seed } from '../../setup/sampling.ts';
import { interruptRecorded, recording, watchRecords } from '../../lab/jobs/records.ts';
import { withPipes } from '../../lab/jobs/session.ts';

const steps = [
  '{ name: script, script: step.sh }',
  '{ name: copy, copy: step.sh, to: /etc/ }',
  '{ name: play, playbook: site.yml }',
];
const withSteps = (...more) =>
  twoNodes.replace('vm_disks: []', `vm_disks: [], vm_provision: [${[...steps, ...more].join(', ')}]`);

let hosts: RemoteHosts;
const cli = remoteCli(() => hosts);
const { start, check, json, shell } = cli;
const placeOf = (run) => ({
  enter: [...hosts.asClient, 'env', '-C', hosts.project],
  cwd: '/',
  env: hosts.env,
  run,
  probe: (script) => cli.guest('meta', script),
});
const findOptions = ['-type', 'f', '!', '-name', '*.qcow2', '!', '-name', '*.log', '-printf', '%p %s %T@\n'];
const filesIn = (directory) => execFileSync('find', [directory, ...findOptions], { encoding: 'utf8' });

async function expectConverged() {
  await check('plan --exit-code');
  expect(hosts.vms().map(({ name }) => name)).toEqual(['meta', 'node-1']);
  expect((await json('list')).labs).toMatchObject([{ server: 'server', state: 'running' }]);
  const { nodes } = await json('exec --all -- ls scripted played /etc/step.sh');
  expect(nodes.map(({ exitStatus }) => exitStatus)).toEqual([0, 0]);
}

beforeAll(async () => {
  hosts = await openRemoteHosts();
  hosts.write('paddock.yml', withSteps());
  hosts.write('step.sh', '#!/bin/sh\nsleep 1; touch scripted\n');
  hosts.write('site.yml', '- { hosts: all, gather_facts: false, tasks: [{ raw: "sleep 1; touch played" }] }\n');
});
afterAll(() => hosts.close());

test('up converges after its connection was cut at each of two random moments', async () => {
  const { elapsedMs } = await check('up --remote server');
  // One moment in each half of the run. The first is early, to meet the login or the creation.
  const fractions = fc
    .sample(fc.noBias(fc.integer({ min: 1, max: 999 })), { numRuns: 2, seed })
    .map((part, index) => (index + part / 1000) / 2);
  fractions[0] /= 3;
  for (const [index, fraction] of fractions.entries()) {
    let result;
    // A run that finishes before its cut is repeated with an earlier one.
    for (let delayMs = fraction * elapsedMs; result?.exit !== 1; delayMs *= 0.9) {
      await check('purge --yes');
      const up = start('up --json');
      await sleep(delayMs);
      hosts.cut(index % 2 === 0 ? 'server' : 'client');
      result = await up.finished;
      expect([0, 1], result.stdout).toContain(result.exit);
    }
    const { reason, left } = JSON.parse(result.stdout);
    expect(['remote_connection_lost unknown', 'remote_unreachable nothing']).toContain(`${reason} ${left}`);
    await check('up');
    await expectConverged();
  }
});

test('with the server down, commands fail clearly and change nothing on either side', async () => {
  await check('up --remote server');
  await until('the worker to exit', () => hosts.workers().length === 0);
  await hosts.stopSshd();
  const before = [filesIn(hosts.homes.client), filesIn(hosts.homes.server), hosts.vms()];
  for (const command of ['status', 'destroy --yes', 'purge --yes', 'up', 'clone copy', 'forget my-project'])
    expect(await json(command, { exit: 1 }), command).toMatchObject({ reason: 'remote_unreachable', left: 'nothing' });
  expect((await json('list')).labs).toMatchObject([{ name: 'my-project', server: 'server', state: 'unknown' }]);
  expect(JSON.parse((await shell('paddock-inventory --list')).stdout).all.vars).toMatchObject({ ansible_ssh_port: 0 });
  expect([filesIn(hosts.homes.client), filesIn(hosts.homes.server), hosts.vms()]).toEqual(before);
  await hosts.startSshd();
  await expectConverged();
});

interruptRecorded('exec', () => ({ cli, place: placeOf('paddock exec lab --'), members: ['meta', 'node-1'] }));

test('a command in a guest survives the loss of the connection to the server', async () => {
  const records = await watchRecords(cli, ['meta']);
  const session = withPipes(placeOf('paddock exec meta --'), { script: recording(false) });
  await records.show('ready');
  hosts.cut();
  expect(await session.result()).not.toMatch(/\[status 0\]$/u);
  await expect.poll(() => hosts.workers()).toEqual([]);
  expect(await records.read()).toEqual([{ log: 'ready', state: 'running' }]);
});

test('when the network fails silently, both sides give up and the VMs keep running', async () => {
  hosts.write('paddock.yml', withSteps('{ name: gate, run: "echo at-gate; until [ -e go ]; do sleep 1; done" }'));
  const [vms, up] = [hosts.vms(), start('up --json')];
  await until('the step to start', () => up.stderr().includes('at-gate'));
  hosts.setLink('down');
  expect(JSON.parse((await up.finished).stdout)).toMatchObject({ reason: 'remote_connection_lost', left: 'unknown' });
  await until('the worker to exit', () => hosts.workers().length === 0, 90_000);
  hosts.setLink('up');
  expect(hosts.vms()).toEqual(vms);
  await check('exec --all -- touch go');
  await check('up');
  await expectConverged();
});
