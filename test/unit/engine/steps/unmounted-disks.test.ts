import { expect, test, vi } from 'vitest';
import { describeFailure } from '../../../../src/core/errors/catalog.ts';
import { fail, ok } from '../../../../src/core/errors/result.ts';
import { converge } from '../../../../src/engine/converge/converge.ts';
import { restart, resume, start, stop, suspend } from '../../../../src/engine/lifecycle/lifecycle.ts';
import { restoreSnapshot } from '../../../../src/operations/snapshot/restore.ts';
import { saveSnapshot } from '../../../../src/operations/snapshot/save.ts';
import { bringUp, lab, oneNode, reasonsOf, startedLab, stateRequest, upRequest, valueOf } from '../lab.ts';
import { apply, provision, statuses, withSteps } from '../provision/steps-lab.ts';

const build = withSteps(['name: build, run: make']);
const failuresOf = (report) => report.failures.map(({ failure }) => failure);
const reformats = ({ host }) => host.effects.filter((effect) => /^(snapshot|script reset-disk)/u.test(effect));

async function damagedLab(manifest = oneNode) {
  const fixture = await startedLab(manifest);
  fixture.host.damaged.add('data');
  fixture.host.guests.clear();
  return fixture;
}

test.each(['up', 'reload', 'recreate'])('%s fails with a repair, and reformats nothing', async (command) => {
  const fixture = await damagedLab();
  const report = valueOf(await converge(fixture.ports, upRequest(oneNode, { command })));
  const [problem] = failuresOf(report);
  expect([report.status, report.nodes[0].ready, reformats(fixture)]).toEqual(['error', true, []]);
  expect(problem).toMatchObject({
    reason: 'disk_not_mounted',
    path: '/data',
    problem: 'it is damaged',
    canReset: true,
  });
  expect(describeFailure(problem).next).toEqual([
    ['exec', 'meta', '--', 'sudo', 'sh', '-c', expect.stringContaining('e2fsck -fy /dev/disk/by-id/virtio-data')],
    ['up', 'meta'],
  ]);
  fixture.host.damaged.clear();
  expect((await bringUp(fixture, oneNode)).status).toBe('complete');
});

const snapshot = { ...stateRequest(), name: 'saved' };

test.each([
  ['start', stop, start],
  ['restart', start, restart],
  ['resume', suspend, resume],
  ['snapshot restore', saveSnapshot, restoreSnapshot],
])('%s fails, reformats nothing and leaves the node ready', async (_command, prepare, run) => {
  const fixture = await startedLab(oneNode);
  valueOf(await prepare(fixture.ports, snapshot));
  fixture.host.damaged.add('data');
  fixture.host.guests.clear();
  fixture.host.effects.length = 0;
  const report = valueOf(await run(fixture.ports, snapshot));
  expect([report.status, report.nodes[0].ready]).toEqual(['error', true]);
  expect(failuresOf(report)).toMatchObject([{ reason: 'disk_not_mounted', problem: 'it is damaged' }]);
  expect(fixture.host.effects).not.toContain('script reset-disk meta');
  fixture.host.damaged.clear();
  expect((await bringUp(fixture, oneNode)).status).toBe('complete');
});

const cutOff = {
  reason: 'guest_script_cut_off',
  node: 'meta',
  script: 'set-up',
  detail: 'gone',
  connectionLost: false,
};

test('up fails if setup fails before it mounts the disk', async () => {
  const fixture = lab();
  fixture.host.failing.set('script set-up meta', [cutOff]);
  const report = valueOf(await converge(fixture.ports, upRequest(oneNode)));
  expect([report.status, report.nodes[0].ready]).toEqual(['error', true]);
  expect(failuresOf(report)).toMatchObject([{ reason: 'disk_not_mounted', path: '/data', problem: null }]);
  expect((await bringUp(fixture, oneNode)).status).toBe('complete');
});

test('up only warns if setup fails after it has mounted the disk', async () => {
  const { ports } = lab();
  const awaitReady = async (...args) =>
    ok({ ...valueOf(await ports.guest.awaitReady(...args)), scriptResult: fail(cutOff) });
  const report = valueOf(await converge({ ...ports, guest: { ...ports.guest, awaitReady } }, upRequest(oneNode)));
  expect(report).toMatchObject({ status: 'complete', nodes: [{ warnings: [{ reason: 'guest_setup_failed' }] }] });
});

test('guest settings are applied, but steps stay pending until the disk mounts', async () => {
  const { ports, host } = lab();
  const text = withSteps(['name: build, run: make'], { vars: 'vm_timezone: UTC' });
  host.damaged.add('data');
  for (const run of [apply, provision]) {
    const report = valueOf(await run(ports, text));
    expect(new Set(failuresOf(report).map(({ reason }) => reason))).toEqual(new Set(['disk_not_mounted']));
    expect(Object.values(statuses(report))).toEqual(['done done', 'pending pending']);
  }
  host.damaged.clear();
  expect(statuses(valueOf(await apply(ports, text))).build).toBe('done done');
});

test('no step runs on a disk that was unmounted after setup', async () => {
  const { ports, host } = lab();
  valueOf(await apply(ports, build, { provision: false }));
  const check = async (...args) => ok({ ...valueOf(await ports.guest.check(...args)), mounts: {} });
  const report = valueOf(await provision({ ...ports, guest: { ...ports.guest, check } }, build));
  expect(failuresOf(report)[0]).toMatchObject({ reason: 'disk_not_mounted', problem: null });
  expect(host.steps.runs).toEqual([]);
});

test.each([
  [{ kind: 'no_terminal' }, ['confirmation_required'], 0],
  [{ kind: 'declined', typed: 'no' }, ['declined'], 0],
  [{ kind: 'approved' }, [], 2],
])('a reset asks first: %j', async (answer, reasons, effects) => {
  const fixture = await damagedLab();
  const confirm = vi.fn().mockResolvedValue(answer);
  const request = upRequest(oneNode, { resetCorruptDisks: true, yes: false });
  const result = await converge({ ...fixture.ports, approver: { confirm } }, request);
  expect([result.ok ? [] : reasonsOf(result), reformats(fixture).length]).toEqual([reasons, effects]);
  expect(confirm.mock.calls).toMatchObject([
    [{ expected: 'meta', nonInteractiveCommand: ['up', '--yes', '--reset-corrupt-disks'] }],
  ]);
});

const protectedNode = `${oneNode}      vm_protect: true\n`;

test.each([
  ['the lab and the manifest', protectedNode, protectedNode],
  ['the manifest alone', oneNode, protectedNode],
  ['the lab, without a manifest', protectedNode, null],
  ['the lab, and no longer in the manifest', protectedNode, oneNode],
])('a reset is refused with vm_protect in %s', async (_where, applied, manifest) => {
  const fixture = await damagedLab(applied);
  const result = await converge(fixture.ports, upRequest(manifest, { resetCorruptDisks: true }));
  expect([reasonsOf(result), reformats(fixture)]).toEqual([['node_protected'], []]);
});
