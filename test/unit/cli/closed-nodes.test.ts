import { expect, test, vi } from 'vitest';
import { withDocuments } from '../engine/with-documents.ts';
import { modelCli } from './model-cli.ts';
import { runningLab, savedLab, succeed } from './snapshot-lab.ts';

const manifest = (vars, rest = '') =>
  `all:\n  vars: { vm_image: local-mini, vm_mem: 256MiB }\n  hosts:\n    10.10.10.10: { nodename: meta, ${vars} }\n${rest}`;
const [open, closed] = [manifest(''), manifest('vm_internet: false')];

const access = ({ host }) =>
  [...host.vms.values()].map(({ config }) => (config.internet === false ? 'closed' : 'open')).join();
const reported = async (cli, command) => (await succeed(cli, command)).nodes[0].internet;
const reasons = ({ warningDetails = [] }) => warningDetails.map(({ reason }) => reason);

function edit(cli, text) {
  cli.manifests.set('paddock.yml', text);
  return cli;
}

test('a node is reported as closed only after reload has closed its VM', async () => {
  const cli = edit(await runningLab(open), closed);
  const { uuid } = cli.state().nodes.meta;
  expect((await succeed(cli, 'plan')).nodes[0]).toMatchObject({
    next: 'paddock reload meta',
    changes: [{ path: 'vm_internet', from: true, to: false, needs: 'restart' }],
  });
  expect((await cli.run('up')).answer.reason).toBe('reload_required');
  await succeed(cli, 'restart');
  expect([access(cli), await reported(cli, 'plan'), await reported(cli, 'status')]).toEqual([
    'open',
    undefined,
    undefined,
  ]);
  await succeed(cli, 'reload');
  expect([access(cli), await reported(cli, 'plan'), await reported(cli, 'status')]).toEqual(['closed', false, false]);
  expect(cli.state().nodes.meta.uuid).toBe(uuid);
  await succeed(cli, 'plan --exit-code');
});

test('up closes a stopped node, but only reload opens one', async () => {
  const cli = edit(await runningLab(open), closed);
  for (const line of ['stop', 'up']) await succeed(cli, line);
  expect(access(cli)).toBe('closed');
  await succeed(edit(cli, open), 'stop');
  expect((await cli.run('up')).answer).toMatchObject({
    reason: 'reload_required',
    next: ['paddock start'],
  });
  await succeed(cli, 'start');
  expect(access(cli)).toBe('closed');
  await succeed(cli, 'reload');
  expect(access(cli)).toBe('open');
  expect(cli.ports.seen.filter(({ warning }) => warning?.reason === 'node_opened')).toHaveLength(1);
});

test('a refusal does not suggest starting a node that has yet to be closed', async () => {
  const cli = edit(await runningLab(open), manifest('vm_internet: false, vm_cpu: 1'));
  await succeed(cli, 'stop');
  expect((await cli.run('up')).answer.next).toEqual(['paddock reload meta']);
});

test('provision runs no step on a node that has yet to be closed', async () => {
  const withStep = closed.replace('vars: {', 'vars: { vm_provision: [{ name: a, run: a }],');
  const cli = edit(await runningLab(open), withStep);
  expect((await cli.run('provision')).answer.reason).toBe('reload_required');
  expect(cli.host.steps.runs).toEqual([]);
});

test.each([
  ['an open snapshot of a closed node', open, closed],
  ['a closed snapshot of an open node', closed, open],
])('restoring %s leaves it closed', async (_, saved, current) => {
  const cli = edit(await savedLab(saved), current);
  for (const line of ['reload', 'snapshot restore base --yes']) await succeed(cli, line);
  expect([access(cli), await reported(cli, 'status')]).toEqual(['closed', false]);
});

test('no earlier version of the state reopens a node', async () => {
  const closedLab = async () => {
    const cli = await runningLab(open);
    const first = cli.store.history.length;
    await succeed(edit(cli, closed), 'reload');
    return { cli, first };
  };
  const { cli: sample, first } = await closedLab();
  for (let kept = first; kept < sample.store.history.length; kept += 1) {
    const { cli: whole } = await closedLab();
    const cli = modelCli(withDocuments(whole, whole.store.history.slice(0, kept)));
    await cli.run('restart');
    expect([kept, access(cli)]).toEqual([kept, 'closed']);
  }
});

test('status trusts the VM over the state', async () => {
  const cli = await runningLab(closed);
  for (const vm of cli.host.vms.values()) vm.config = { ...vm.config, internet: undefined, defaultRoute: 'management' };
  const [node] = (await succeed(cli, 'status')).nodes;
  expect([node.internet, reasons(node)]).toEqual([undefined, ['closed_node_open']]);
});

test.each([
  [closed, []],
  [manifest('vm_internet: false', '    10.10.10.11: { nodename: web }'), ['way_out_peer']],
  [manifest('vm_internet: false, vm_default_route: management, vm_ports: [53/udp]'), ['udp_replies_dropped']],
  [manifest('vm_internet: false, vm_ports: [53/udp]'), []],
  [manifest('vm_internet: [example.org], vm_ports: [53/udp]'), []],
  [manifest('vm_ports: [53/udp]'), []],
])('plan and status name the same ways out: %#', async (text, expected) => {
  expect(reasons(await succeed(edit(modelCli(), text), 'plan'))).toEqual(expected);
  expect(reasons(await succeed(await runningLab(text), 'status'))).toEqual(expected);
});

test('the question of recreate says that it opens a closed node', async () => {
  const cli = edit(await runningLab(closed), open);
  const confirm = vi.spyOn(cli.ports.approver, 'confirm');
  await succeed(cli, 'recreate meta');
  expect(confirm.mock.calls[0][0].lines).toContainEqual(expect.stringContaining('internet access'));
});
