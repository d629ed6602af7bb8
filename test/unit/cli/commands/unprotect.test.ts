import { expect, test, vi } from 'vitest';
import { cliAfter } from '../model-cli.ts';

const manifest = `all:
  vars: { vm_image: local-mini, vm_protect: true }
  hosts:
    10.10.10.10: { nodename: meta }
    10.10.10.11: { nodename: db }
`;

const protectedLab = () => cliAfter(manifest, 'up');

test('unprotect allows the purge of a lab that up refuses', async () => {
  const cli = await protectedLab();
  cli.manifests.set('paddock.yml', manifest.replace('true', 'false').replace('db', 'renamed'));
  expect(await cli.run('up')).toMatchObject({ exit: 4 });
  expect(await cli.run('unprotect db')).toMatchObject({ exit: 0, answer: { unprotected: ['db'] } });
  expect((await cli.run('purge --yes')).answer).toMatchObject({ reason: 'node_protected', nodes: ['meta'] });
  expect((await cli.run('unprotect')).answer).toEqual({ unprotected: ['meta'] });
  expect((await cli.run('unprotect')).answer).toEqual({ unprotected: [] });
  expect(await cli.run('purge --yes')).toMatchObject({ exit: 0 });
  expect((await cli.run('unprotect')).answer).toMatchObject({ reason: 'no_deployment' });
});

test('an unknown node changes nothing, and up protects the nodes again', async () => {
  const cli = await protectedLab();
  const before = cli.state();
  expect((await cli.run('unprotect db absent')).answer).toMatchObject({ reason: 'unknown_node' });
  expect(cli.state()).toEqual(before);
  await cli.run('unprotect');
  await cli.run('up');
  expect((await cli.run('purge --yes')).answer).toMatchObject({ reason: 'node_protected', nodes: ['meta', 'db'] });
});

async function labWithEdit(text) {
  const cli = await cliAfter(manifest.replace('true', 'false'), 'up');
  cli.manifests.set('paddock.yml', text);
  return cli;
}

const deletions = ['destroy', 'destroy db', 'destroy --delete-persistent', 'purge'];

test.each(deletions)('%s honors a vm_protect that up has not applied, until unprotect', async (line) => {
  const cli = await labWithEdit(manifest);
  const before = cli.state();
  for (const refused of [`${line} --yes`, `${line} --dry-run`, 'recreate --yes'])
    expect((await cli.run(refused)).answer.reason, refused).toBe('node_protected');
  expect(cli.state()).toEqual(before);
  expect((await cli.run('unprotect')).answer).toEqual({ unprotected: ['meta', 'db'] });
  expect(await cli.run('stop')).toMatchObject({ exit: 0 });
  expect(await cli.run(`${line} --yes`)).toMatchObject({ exit: 0 });
});

const overwrites = ['snapshot restore saved', 'disk import db / /work/disk.qcow2', 'disk delete db /data'];

/** The node db is stopped, and has a snapshot and a retained disk. */
async function labWithCopies(edit) {
  const withoutDisk = manifest.replace('true', 'false').replace('db }', 'db, vm_disks: [] }');
  const cli = await labWithEdit(withoutDisk);
  for (const line of ['reload db', 'stop', 'snapshot save saved'])
    expect(await cli.run(line), line).toMatchObject({ exit: 0 });
  cli.manifests.set('paddock.yml', edit);
  return cli;
}

test.each(overwrites)('%s honors a vm_protect that up has not applied, until unprotect', async (line) => {
  const cli = await labWithCopies(manifest);
  const before = cli.state();
  for (const option of ['--yes', '--dry-run'])
    expect((await cli.run(`${line} ${option}`)).answer.reason, option).toBe('node_protected');
  expect(cli.state()).toEqual(before);
  await cli.run('unprotect');
  expect(await cli.run(`${line} --yes`)).toMatchObject({ exit: 0 });
});

test.each(overwrites)('%s works with an invalid manifest', async (line) => {
  const cli = await labWithCopies('all: [');
  expect(await cli.run(`${line} --yes`)).toMatchObject({ exit: 0 });
});

test('unprotect does not cover the next node of that name', async () => {
  const cli = await protectedLab();
  for (const line of ['unprotect db', 'destroy db --yes']) expect(await cli.run(line)).toMatchObject({ exit: 0 });
  cli.manifests.set('paddock.yml', manifest.replace('true', 'false'));
  expect(await cli.run('up')).toMatchObject({ exit: 0 });
  cli.manifests.set('paddock.yml', manifest);
  expect((await cli.run('destroy db --yes')).answer.reason).toBe('node_protected');
});

test.each(deletions)('%s refuses an invalid manifest, and names a command that works', async (line) => {
  const cli = await labWithEdit('all: [');
  const before = cli.state();
  const { exit, answer } = await cli.run(`${line} --yes`);
  expect([exit, answer.reason, answer.failures?.length]).toEqual([4, 'protection_not_checked', 2]);
  expect(cli.state()).toEqual(before);
  const [, advice] = /run paddock (.*)$/u.exec(answer.failures?.[0]?.message ?? '') ?? [];
  expect(advice?.split(' ').toSorted()).toEqual([...line.split(' '), '--ignore-manifest'].toSorted());
  vi.spyOn(cli.ports.approver, 'confirm').mockResolvedValueOnce({ kind: 'no_terminal' });
  const [confirmed = ''] = (await cli.run(advice ?? '')).answer.next ?? [];
  expect(await cli.run(confirmed.replace('paddock ', ''))).toMatchObject({ exit: 0 });
  expect(cli.host.vms.size).toBe(line.endsWith('db') ? 1 : 0);
});

test('--ignore-manifest keeps the applied protection', async () => {
  const cli = await protectedLab();
  expect((await cli.run('purge --yes --ignore-manifest')).answer.reason).toBe('node_protected');
});

test.each(deletions)('%s needs no manifest', async (line) => {
  const cli = await labWithEdit(manifest);
  cli.manifests.clear();
  expect(await cli.run(`${line} --yes`)).toMatchObject({ exit: 0 });
});
