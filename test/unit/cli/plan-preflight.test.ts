import { expect, it } from 'vitest';
import { ok } from '../../../src/core/errors/result.ts';
import { checks } from '../../../src/engine/preflight/preflight.ts';
import { cliAfter } from './model-cli.ts';

const lostShare = 'vm_shares: [{ host: /lost, guest: /src }]';
const addedDisk = 'vm_disks: [{ path: /extra, size: 1GiB }]';

function manifest({ db = '', web = '', vars = '' }) {
  const hosts = `10.10.10.10: { nodename: db, ${db} }, 10.10.10.11: { nodename: web, ${web} }`;
  return `all: { vars: { vm_image: local-mini, vm_disks: [], ${vars} }, hosts: { ${hosts} } }`;
}

async function editedLab(commands, edit) {
  const cli = await cliAfter(manifest({}));
  for (const command of commands) expect(await cli.run(command)).toMatchObject({ exit: 0 });
  cli.manifests.set('paddock.yml', manifest(edit));
  return cli;
}

function suggestions({ nodes, blocked }) {
  return [...nodes, ...blocked].flatMap(({ next }) => next ?? []).filter((next) => next !== 'paddock image list');
}

it.each([
  ['up db', 'memory_short', [], 'vm_mem: 4T'],
  ['up db', 'image_too_large', [], 'vm_disk: 64MiB'],
  ['up db', 'image_unknown', [], 'vm_image: local-mimi'],
  ['resize db', 'memory_short', ['up'], 'vm_mem: 4T'],
  ['resize db', 'memory_short', ['up', 'stop'], 'vm_mem: 4T'],
  ['reload db', 'memory_short', ['up'], `vm_mem: 4T, ${addedDisk}`],
  ['reload --shares db', 'share_source', ['up'], lostShare],
  ['reload --shares db', 'share_source', ['up', 'stop'], lostShare],
  ['recreate --yes db', 'memory_short', ['up'], 'vm_image: u24, vm_mem: 4T'],
  ['recreate --yes db', 'share_source', ['up'], `vm_image: u24, ${lostShare}`],
])('a plan predicts that %s fails with %s after %j', async (command, reason, commands, db) => {
  const cli = await editedLab(commands, { db });
  const { answer: plan } = await cli.run('plan db');
  const { answer: refusal } = await cli.run(command);
  expect(refusal.reason).toBe(reason);
  expect(plan.blocked.at(-1)).toMatchObject({ reason, nodes: ['db'], message: refusal.message });
  expect(suggestions(plan)).toEqual([]);
  const failed = cli.ports.seen.find(({ kind, failures }) => kind === 'checked' && failures.length > 0);
  expect(checks.find(({ name }) => name === failed.name).inPlan).toBe(true);
});

it('still suggests the command for a node that passes', async () => {
  const cli = await editedLab(['up'], { db: 'vm_mem: 4T', web: 'vm_cpu: 3' });
  expect(suggestions((await cli.run('plan')).answer)).toEqual(['paddock resize web']);
  expect(await cli.run('resize web')).toMatchObject({ exit: 0 });
});

it('suggests no recreate of the whole lab if one node would refuse it', async () => {
  const cli = await editedLab(['up'], { db: 'vm_mem: 4T', vars: 'node_admin_username: other' });
  expect(suggestions((await cli.run('plan')).answer)).toEqual([]);
});

it.each([1, 2 ** 30 + 5 * 2 ** 20])(
  'suggests nothing if %i free bytes are too few for both nodes',
  async (freeBytes) => {
    const cli = await editedLab([], {});
    cli.ports.resources.diskSpace = async () => ok({ freeBytes, mountPoint: '/' });
    const { answer: plan } = await cli.run('plan');
    expect(plan.blocked).toMatchObject([{ reason: 'disk_space_short' }]);
    expect(plan.nodes.map(({ next }) => next)).toEqual([null, null]);
  },
);

it('suggests no change of disks while a recreate is unfinished', async () => {
  const cli = await editedLab(['up'], { db: addedDisk });
  expect(await cli.killedAt('recreate --yes db', 'before hypervisor.createDisk')).not.toBeNull();
  const { answer: plan } = await cli.run('plan db');
  expect(plan.blocked.at(-1)).toMatchObject({ reason: 'change_unfinished', nodes: ['db'] });
  expect(plan.nodes).toMatchObject([{ action: 'reload', next: null }]);
  expect((await cli.run('reload db')).answer.reason).toBe('change_unfinished');
});
