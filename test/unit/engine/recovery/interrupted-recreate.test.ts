import { beforeEach, describe, expect, test } from 'vitest';
import { fail, failure, ok } from '../../../../src/core/errors/result.ts';
import { cliAfter } from '../../cli/model-cli.ts';

const manifest = (words = '', others = '') => `
all:
  vars: { vm_image: local-mini, vm_cpu: 1, vm_mem: 256MiB, vm_disk: 1GiB }
  hosts:
    10.10.10.10: { nodename: meta, vm_disks: [{ path: /data, size: 1GiB, persistent: true }]${words} }
${others}`;

let cli;
let old;

/** Creates a stopped node whose recreate was killed while the replacement VM was still paused. */
async function killedRecreate(words = '') {
  cli = await cliAfter(manifest(), 'up', 'stop');
  old = cli.state()?.nodes['meta']?.uuid ?? '';
  cli.manifests.set('paddock.yml', manifest(words));
  expect(await cli.killedAt('recreate --yes', 'after hypervisor.launch')).not.toBeNull();
  expect(vms()).toEqual([[expect.not.stringMatching(old), 'paused']]);
}

function vms() {
  return [...cli.host.vms].map(([uuid, { state }]) => [uuid, state]);
}

const finishes =
  'recreate is incomplete: paddock recreate meta finishes it, and paddock up meta rolls it back if the manifest needs no recreate';

describe('a replacement VM left by a killed recreate', () => {
  beforeEach(() => killedRecreate());

  test.each(['start', 'restart', 'up', 'reload'])('%s terminates it and starts the old VM', async (line) => {
    const { exit, answer } = await cli.run(line);
    expect([exit, answer.message]).toEqual([0, undefined]);
    expect(vms()).toEqual([[old, 'running']]);
    // Only `up` removes the resources of the replacement.
    const takenBack = expect.stringMatching(
      /^recreate \(operation .*\) was rolled back: .* meta keeps its original instance$/u,
    );
    const told = line === 'up' ? { warnings: [], repairs: [takenBack] } : { warnings: [finishes], repairs: [] };
    expect(answer.nodes).toMatchObject([{ name: 'meta', ...told }]);
    expect(await cli.run('recreate meta --yes')).toMatchObject({ exit: 0 });
    expect(vms()).toEqual([[expect.not.stringMatching(old), 'running']]);
    expect(cli.state()?.replacements).toEqual({});
  });

  test('stop terminates it once', async () => {
    expect((await cli.run('stop')).answer.nodes).toMatchObject([{ action: 'stopped', warnings: [finishes] }]);
    expect(vms()).toEqual([]);
    expect((await cli.run('stop')).answer.nodes).toMatchObject([{ action: 'none' }]);
  });

  test('stop terminates it even if the last valid state predates it', async () => {
    const damage = failure('state_damaged', { file: '/h/state/0000000099.json', problem: 'is empty', lastGood: null });
    cli.store.read = async () => fail(damage);
    cli.store.readLastGood = async () => ok(cli.store.history.at(-2));
    const { answer } = await cli.run('stop');
    expect(answer.nodes).toMatchObject([{ name: 'meta', action: 'stopped', address: '10.10.10.10' }]);
    expect(vms()).toEqual([]);
  });

  test('status shows its pid, its role and the command that finishes the recreate', async () => {
    const [pid] = [...cli.host.vms.values()].map(({ identity }) => identity.pid);
    const reason = 'this is the new VM of an unfinished recreate';
    const seen = { recorded: 'stopped', observed: 'paused', pid, reason, warnings: [finishes] };
    expect((await cli.run('status')).answer.nodes).toMatchObject([seen]);
    await cli.run('recover');
    expect((await cli.run('status')).answer.nodes).toMatchObject([seen]);
  });

  test('resize terminates it and leaves a stopped node stopped', async () => {
    cli.manifests.set('paddock.yml', manifest().replace('256MiB', '512MiB'));
    expect((await cli.run('resize meta')).answer.nodes).toMatchObject([{ action: 'resized', state: 'stopped' }]);
    expect(vms()).toEqual([]);
  });
});

test('the suggested commands undo a recreate killed during shutdown of the old VM', async () => {
  cli = await cliAfter(manifest(), 'up');
  old = cli.state()?.nodes['meta']?.uuid ?? '';
  expect(await cli.killedAt('recreate --yes', 'before hypervisor.stop')).not.toBeNull();
  expect((await cli.run('plan')).answer.note).toMatch(
    /^recreate \(operation .+\) has not finished, at meta-.+\/stop_vm$/u,
  );
  const refused = await cli.run('up');
  expect([refused.answer.reason, refused.answer.next]).toEqual(['operation_interrupted', ['paddock stop meta']]);
  const foreseen = (await cli.run('recover --dry-run')).answer;
  expect(foreseen).toMatchObject({ operations: [{ steps: [{ kind: 'stop_vm', next: 'paddock stop meta' }] }] });
  expect(await cli.run('stop meta')).toMatchObject({ exit: 0 });
  expect((await cli.run('up')).answer.nodes).toMatchObject([{ name: 'meta', action: 'started', warnings: [] }]);
  expect(vms()).toEqual([[old, 'running']]);
});

test('plan and status list pending deletions for a recreate killed after the new VM ran', async () => {
  cli = await cliAfter(manifest().replace('true }]', 'true }, { path: /old, size: 1GiB }]'), 'up');
  expect(await cli.killedAt('recreate --yes', 'before guest.awaitReady')).not.toBeNull();
  await cli.run('recover');
  const [planned] = (await cli.run('plan')).answer.nodes ?? [];
  const removes = ['replaced root disk', 'replaced disk /old'];
  expect(planned).toMatchObject({
    outcome: 'unchanged',
    settled: false,
    effects: { removes },
    next: 'paddock up meta',
  });
  const warning = 'recreate is incomplete: the superseded instance still exists, and paddock up meta deletes it';
  expect((await cli.run('status')).answer.nodes).toMatchObject([{ warnings: [warning] }]);
  const repairs = [expect.stringMatching(/^recreate .* was finished: the superseded instance was removed$/u)];
  expect((await cli.run('up')).answer.nodes).toMatchObject([{ warnings: [], repairs }]);
  expect((await cli.run('plan')).answer.nodes).toMatchObject([{ settled: true, effects: { removes: [] } }]);
});

test('recreate resumes although its replacement VM holds the requested ports', async () => {
  await killedRecreate(', vm_ports: ["8080:80"]');
  const { exit, answer } = await cli.run('recreate --yes');
  expect([exit, answer.message]).toEqual([0, undefined]);
});

describe('a port held by a VM of this lab', () => {
  beforeEach(async () => {
    cli = await cliAfter(manifest(', vm_ports: ["8080:80"]'), 'up');
  });

  test('is not reported as used by another program', async () => {
    const second = '    10.10.10.11: { nodename: node-1, vm_disks: [], vm_ports: ["8080:80"] }\n';
    cli.manifests.set('paddock.yml', manifest('', second));
    const { exit, answer } = await cli.run('up node-1');
    expect([exit, answer.reason]).toEqual([6, 'port_taken']);
    expect(answer.message).toContain('127.0.0.1:8080 is in use by the VM of node meta.');
    expect(await cli.run('up')).toMatchObject({ exit: 0 });
  });

  test('includes the SSH port of the VM', async () => {
    const port = String(cli.state()?.nodes['meta']?.sshPort);
    cli.manifests.set('paddock.yml', manifest(`, vm_ports: ["${port}:80"]`));
    const { answer } = await cli.run('up');
    expect(answer.message).toContain(`127.0.0.1:${port} is in use by the VM of node meta.`);
  });
});
