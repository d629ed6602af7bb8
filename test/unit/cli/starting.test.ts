import { describe, expect, it } from 'vitest';
import { start } from '../../../src/engine/lifecycle/lifecycle.ts';
import { eventLine } from '../../../src/ui/progress.ts';
import { operationText } from '../../../src/ui/status.ts';
import { bringUp, lab, plainNodes, startedLab, stateRequest, valueOf } from '../engine/lab.ts';
import { modelCli } from './model-cli.ts';

const manifest = (meta = '') => plainNodes(2).replace('nodename: meta', `nodename: meta, ${meta}`);
const forward = 'vm_ports: ["8080:80"]';

/** Runs `commands` in a new lab. Ports that are added to `busy` belong to another program. */
async function labAfter(text, ...commands) {
  const fixture = lab();
  const busy = new Set();
  const { resources, processes } = fixture.ports;
  const cli = modelCli({
    ...fixture,
    ports: {
      ...fixture.ports,
      resources: { ...resources, checkPort: (_address, port) => Promise.resolve(busy.has(port) ? 'taken' : null) },
      processes: { ...processes, findPortHolder: () => ({ pid: 77, name: 'nginx' }) },
    },
  });
  cli.manifests.set('paddock.yml', text);
  for (const command of commands) expect(await cli.run(command)).toMatchObject({ exit: 0 });
  const configs = () => [...cli.host.vms.values()].map(({ config }) => config);
  return { ...cli, busy, configs };
}

it.each(['start', 'up', 'reload', 'recreate --yes'])('%s moves busy SSH ports to distinct ports', async (command) => {
  const cli = await labAfter(manifest(), 'up', 'stop');
  const records = () => Object.values(cli.state()?.nodes ?? {});
  for (const { sshPort } of records()) cli.busy.add(sshPort);
  expect(await cli.run(command)).toMatchObject({ exit: 0 });
  expect(new Set([...cli.busy, ...records().map(({ sshPort }) => sshPort)]).size).toBe(4);
  for (const { uuid, folder, sshPort } of records()) {
    expect(cli.host.vms.get(uuid)?.config.management.sshPort).toBe(sshPort);
    expect(JSON.parse(cli.host.files.get(cli.ports.layout.absolute(`${folder}/node.json`)) ?? '')).toMatchObject({
      sshPort,
    });
  }
});

describe('a busy forward', () => {
  it.each([
    ['up', []],
    ['up', ['up', 'stop']],
    ['start', ['up', 'stop']],
  ])('fails only its node in %s after %j', async (command, before) => {
    const cli = await labAfter(manifest(forward), ...before);
    cli.busy.add(8080);
    const { answer } = await cli.run(command);
    expect(answer).toMatchObject({ status: 'partial', failures: [{ reason: 'port_taken', nodes: ['meta'] }] });
    expect(answer.failures?.[0]?.message).toContain('nginx (pid 77)');
    expect(cli.configs()).toMatchObject([{ name: 'node-1' }]);
    cli.manifests.set('paddock.yml', manifest('vm_ports: ["8081:80"]'));
    expect(await cli.run('up')).toMatchObject({ exit: 0 });
    expect(await cli.run('plan --exit-code')).toMatchObject({ exit: 0 });
  });

  it.each(['reload', 'recreate --yes'])('refuses %s before a VM stops', async (command) => {
    const cli = await labAfter(manifest(), 'up');
    cli.busy.add(8080);
    cli.manifests.set('paddock.yml', manifest(forward));
    expect(await cli.run(command)).toMatchObject({ exit: 6, answer: { reason: 'port_taken', left: 'nothing' } });
    expect(cli.configs()).toHaveLength(2);
  });
});

it.each([
  ['resize_required', manifest('vm_cpu: 2')],
  ['reload_required', manifest('vm_disks: [{ path: /data }]')],
  ['nodes_removed', plainNodes(1)],
  ['envelope_changed', manifest().replaceAll('10.10.10.', '10.10.20.')],
])('up offers start with %s only if nodes are stopped', async (reason, changed) => {
  const cli = await labAfter(manifest(), 'up');
  cli.manifests.set('paddock.yml', changed);
  expect((await cli.run('up')).answer.next).not.toContain('paddock start');
  await cli.run('stop');
  const { answer } = await cli.run('up');
  expect(answer.reason).toBe(reason);
  expect(answer.next).toContain('paddock start');
  expect(await cli.run('start')).toMatchObject({ exit: 0 });
});

it('up prints the forwards and counts a changed forward', async () => {
  const fixture = await startedLab(manifest());
  const text = operationText('up', await bringUp(fixture, manifest(forward)), {});
  expect(text).toContain('meta: forwards 127.0.0.1:8080:80');
  expect(text).toContain('1 updated, 1 unchanged');
});

it('announces the wait for a guest once', async () => {
  const { ports } = await labAfter(plainNodes(1), 'up', 'stop');
  const lines = [];
  valueOf(
    await start({ ...ports, events: { emit: (event) => void lines.push(eventLine(event, false)) } }, stateRequest()),
  );
  expect(lines.filter((line) => /waiting for (the guest|ssh)/u.test(line ?? ''))).toHaveLength(1);
});

it.each([[[]], [['up', 'destroy --yes']]])('start suggests up in an empty lab, after %j', async (before) => {
  const cli = await labAfter(manifest(), ...before);
  expect((await cli.run('start')).answer.next).toEqual(['paddock up']);
});
