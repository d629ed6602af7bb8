import { expect, test, vi } from 'vitest';
import { runningLab, succeed } from './snapshot-lab.ts';

const manifest = (internet, steps = '[]') => `all:
  vars: { vm_image: local-mini, vm_mem: 256MiB, vm_provision: ${steps} }
  hosts:
    10.10.10.10: { nodename: meta, vm_internet: ${JSON.stringify(internet)} }
`;
const [a, b] = ['a.test', 'b.test'];

function edit(cli, ...args) {
  cli.manifests.set('paddock.yml', manifest(...args));
  return cli;
}

async function access(cli) {
  const [{ destinations, internet = true }] = (await succeed(cli, 'status')).nodes;
  return destinations ?? internet;
}

test.each([
  [[a], [b], 'up'],
  [[a], [], 'up'],
  [true, [a], 'reload'],
  [false, [a], 'reload'],
  [[a], true, 'reload'],
  [[a], false, 'reload'],
])('a change from %j to %j needs %s', async (from, to, command) => {
  const cli = edit(await runningLab(manifest(from)), to);
  expect((await succeed(cli, 'plan')).nodes[0].next).toContain(`paddock ${command}`);
  await succeed(cli, command);
  expect(await access(cli)).toEqual(to);
  await succeed(cli, 'plan --exit-code');
});

test.each(['stop', 'suspend'])('after %s, up starts the VM with the new list', async (command) => {
  const cli = edit(await runningLab(manifest([a])), [b]);
  for (const line of [command, 'up']) await succeed(cli, line);
  expect([...cli.host.vms.values()].map(({ config }) => config.destinations)).toEqual([[b]]);
});

test.each([
  [true, [a], [a]],
  [[a, b], [a], [a]],
  [[a], true, [a]],
  [[a], false, false],
  [false, [a], false],
])('a snapshot with %j turns a node with %j into %j', async (saved, current, restored) => {
  const cli = edit(await runningLab(manifest(saved)), current);
  for (const line of ['snapshot save s', 'reload', 'snapshot restore s --yes']) await succeed(cli, line);
  expect(await access(cli)).toEqual(restored);
});

test.each([[[a]], [[a, b, 'c.test']]])('no step runs until up has applied the list %j', async (list) => {
  const cli = edit(await runningLab(manifest([a, b])), list, '[{ name: s, run: "true" }]');
  expect((await cli.run('provision')).answer).toMatchObject({
    reason: 'up_required',
    next: ['paddock up --no-provision meta'],
  });
  for (const line of ['up --no-provision meta', 'provision']) await succeed(cli, line);
});

test('a run reports only its own refusals, and the log has all', async () => {
  const cli = edit(await runningLab(manifest([a])), [a], '[{ name: s, run: "true" }]');
  const entry = (destination, year) => ({ destination, protocol: 'dns', count: 2, lastAt: `${year}-01-01T00:00:00Z` });
  const log = [entry('old.test', 1970), entry(b, 2999), entry('(time services)', 2999)];
  vi.spyOn(cli.ports.labSwitch, 'readRefusals').mockResolvedValue([log]);
  expect((await succeed(cli, 'up')).provisioning.refused).toEqual([{ node: 'meta', ...log[1] }]);
  expect(cli.ports.seen.filter(({ warning }) => warning?.reason === 'destinations_refused')).toHaveLength(1);
  expect((await succeed(cli, 'logs --source network')).refused).toMatchObject(log);
  expect((await succeed(cli, 'logs meta --source network -n 0')).refused).toEqual([]);
});

/** A lab with a pending step, during which the lookups of these names are refused. */
async function refusing(names) {
  const cli = edit(await runningLab(manifest([a])), [a], '[{ name: s, run: "true" }]');
  const log = names.map((destination) => ({ destination, protocol: 'dns', count: 1, lastAt: '2999-01-01T00:00:00Z' }));
  vi.spyOn(cli.ports.labSwitch, 'readRefusals').mockResolvedValue([log]);
  return cli;
}

test("the guest's own services are combined in the log, and raise no warning", async () => {
  const ubuntu = ['contracts.canonical.com', 'motd.ubuntu.com', 'cdn.fwupd.org'];
  const cli = await refusing([...ubuntu, '0.pool.ntp.org', 'ntp.ubuntu.com']);
  expect((await succeed(cli, 'up')).provisioning.refused).toBeUndefined();
  expect((await succeed(cli, 'logs --source network')).refused).toMatchObject([
    { destination: '(Ubuntu services)', protocol: 'dns', count: 3 },
    { destination: '(time services)', protocol: 'udp', count: 2 },
  ]);
});

test("the log omits only the attempts with the guest's search domains", async () => {
  const kept = [b, 'a.test.cdn.test', 'b.test.s3.example', 'db', 'db.corp.test', 'c.test.lan'];
  const cli = await refusing([...kept, 'b.test.corp.test', 'a.test.lan']);
  vi.spyOn(cli.ports.guest, 'capture').mockImplementation(async (_, { onOutput }) => {
    await onOutput({ from: 'stdout', text: 'search cdn.test\nsearch Corp.test. lan # s3.example\n' });
    return { ok: true, value: 0 };
  });
  expect((await succeed(cli, 'logs --source network')).refused.map(({ destination }) => destination)).toEqual(kept);
});
