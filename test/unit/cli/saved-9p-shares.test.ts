import { expect, it } from 'vitest';
import { fail, failure, ok } from '../../../src/core/errors/result.ts';
import { labWith9p, mounted, shareCondition } from './9p-lab.ts';
import { contents, savedData, succeed, vmStates, write } from './snapshot-lab.ts';

const saves = ['snapshot save base', 'suspend node-1'];

/** Replaces the guest's answer to one action of the script. */
function answerWith(cli, action, result) {
  const { runScript } = cli.ports.guest;
  cli.ports.guest.runScript = async (target, run) =>
    run.script === 'saved-shares' && run.arguments[0] === action
      ? ok({ exitStatus: 0, stdout: '', stderr: '', ...result })
      : runScript(target, run);
  return () => (cli.ports.guest.runScript = runScript);
}

it.each([
  [['snapshot save base']],
  [['snapshot save base', 'snapshot restore base --yes']],
  [['suspend', 'resume']],
  [['suspend', 'up']],
  [['suspend', 'resume --no-wait', 'exec node-1 -- true']],
  [['suspend', 'resume --no-wait', 'start']],
  [['suspend', 'resume --no-wait', 'snapshot save base']],
])('keeps the memory and mounts the share again: %j', async (lines) => {
  const cli = await labWith9p();
  for (const line of lines) await succeed(cli, line);
  expect([await shareCondition(cli), contents(cli).memory]).toEqual([mounted, ['saved', 'saved']]);
});

it('reports the share that --no-wait leaves unmounted, until the guest boots', async () => {
  const cli = await labWith9p();
  for (const line of ['snapshot save base', 'snapshot restore base --yes --no-wait']) await succeed(cli, line);
  expect(await shareCondition(cli)).toMatchObject({ isMounted: false, isPending: true });
  for (const line of ['stop', 'up --no-wait']) await succeed(cli, line);
  expect(await shareCondition(cli)).toEqual(mounted);
});

it('leaves the share mounted for a snapshot of the disks', async () => {
  const cli = await labWith9p();
  await succeed(cli, 'snapshot save base --disk-only');
  expect(cli.host.effects.filter((effect) => effect.includes('saved-shares'))).toEqual([]);
});

it.each(saves.flatMap((line) => ['check', 'unmount'].map((action) => [line, action])))(
  '%s names the program that the %s finds, and pauses no VM',
  async (line, action) => {
    const cli = await labWith9p();
    answerWith(cli, action, { stdout: 'busy vim (pid 7) uses /src/a\n' });
    const { exit, answer } = await cli.run(line);
    expect(exit).not.toBe(0);
    expect(JSON.stringify(answer)).toMatch(/memory_not_savable.*vim \(pid 7\) uses \/src\/a/u);
    expect(cli.host.effects.filter((effect) => effect.startsWith('pause'))).toEqual([]);
    expect([await shareCondition(cli), savedData(cli)]).toEqual([mounted, []]);
  },
);

it.each(saves)('%s mounts the share again after a failed save', async (line) => {
  const cli = await labWith9p();
  cli.host.failing.set('save node-1', [failure('file_error', { path: '/memory', doing: 'write', code: 'EIO' })]);
  expect((await cli.run(line)).exit).not.toBe(0);
  expect([await shareCondition(cli), vmStates(cli)]).toEqual([mounted, ['running', 'running']]);
});

it('fails if the share cannot be mounted again, and leaves that to up', async () => {
  const cli = await labWith9p();
  const repair = answerWith(cli, 'mount', { exitStatus: 1, stderr: 'no channels available' });
  expect((await cli.run('snapshot save base')).exit).not.toBe(0);
  expect(await shareCondition(cli)).toMatchObject({ isMounted: false, isPending: true });
  repair();
  await succeed(cli, 'up');
  expect(await shareCondition(cli)).toEqual(mounted);
});

it('warns of a share that a login cannot mount during work on another node', async () => {
  const cli = await labWith9p();
  for (const line of ['suspend', 'resume --no-wait']) await succeed(cli, line);
  expect(await cli.killedAt('restart meta', 'before hypervisor.launch')).not.toBeNull();
  answerWith(cli, 'mount', { exitStatus: 1, stderr: 'no channels available' });
  const warned = [];
  cli.ports.events.emit = ({ kind, node, warning }) => kind === 'warning' && warned.push([node, warning.reason]);
  await succeed(cli, 'exec node-1 -- true');
  expect(warned).toEqual([['node-1', 'remount_pending']]);
});

it('loads the memory after the shared directory was replaced', async () => {
  const cli = await labWith9p();
  await succeed(cli, 'snapshot save base');
  write(cli, 'later');
  cli.host.files.set('/srv/a', 'folder new');
  await succeed(cli, 'snapshot restore base --yes');
  expect([await shareCondition(cli), contents(cli).memory]).toEqual([mounted, ['saved', 'saved']]);
});

it('loads memory with 9p although the host has gained virtiofsd, and changes at the next boot', async () => {
  let installed;
  const cli = await labWith9p('inputs: []', ({ ports }) => {
    installed = ports.shareServers.find;
    ports.shareServers.find = async () => fail(failure('share_no_sandbox', { server: 'a', appArmor: false }));
  });
  for (const line of ['snapshot save base', 'suspend']) await succeed(cli, line);
  cli.ports.shareServers.find = installed;
  for (const line of ['resume', 'snapshot restore base --yes']) {
    await succeed(cli, line);
    expect(await shareCondition(cli), line).toEqual(mounted);
  }
  await succeed(cli, 'restart');
  expect((await shareCondition(cli)).transport).toBe('virtiofs');
});

it.each([
  [['virtiofs', '9p'], true],
  [undefined, true],
  [['virtiofs'], false],
])('under an old virtiofsd, suggests 9p for an image with %j: %s', async (shareTransports, isSuggested) => {
  const cli = await labWith9p('inputs: []', ({ ports: { images } }) => {
    const { resolve } = images;
    images.resolve = async (...args) => ok({ ...(await resolve(...args)).value, shareTransports });
  });
  const { answer } = await cli.run('suspend');
  expect([answer.reason, answer.message.includes('transport: 9p')]).toEqual(['memory_not_savable', isSuggested]);
  expect(answer.message.includes('read-only, unless uid 88')).toBe(isSuggested);
});

it('prints all of that advice for a directory with a long path', async () => {
  const path = `/srv/${'project/'.repeat(20)}a`;
  const cli = await labWith9p('inputs: []', ({ host, manifests }) => {
    host.files.set(path, 'folder');
    manifests.set('paddock.yml', manifests.get('paddock.yml').replace('/srv/a', path));
  });
  expect((await cli.run('suspend')).answer.message).toContain('or you recreate the node. ');
});
