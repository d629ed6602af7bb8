// The questions of `up` and `ssh` on a terminal.
import { cpSync, mkdirSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { parseDocument } from 'yaml';
import { inTerminal, pasteNext } from '../../../lab/in-terminal.ts';
import { type Lab, openLab } from '../../../lab/open-lab.ts';
import { withRealQemu } from '../../../lab/with-real-qemu.ts';

let lab: Lab;
const from = (directory) => lab.with({ cwd: join(lab.folder, directory) });
const files = () => readdirSync(lab.folder, { recursive: true });

async function answer(line, keys, enter = []) {
  const terminal = inTerminal(lab, line, enter);
  await terminal.shows(/\[Y\/n(?:\/p)?\]/u);
  terminal.type(keys);
  return terminal;
}

async function expectShell(terminal) {
  await terminal.shows(/\$ $/u, 300_000);
  terminal.type('exit 7\n');
  expect(await terminal.ended).toBe(7);
}

withRealQemu(() => {
  beforeAll(() => {
    lab = openLab({ manifest: '' }).with({ env: { PADDOCK_HOME: undefined, PADDOCK_IMAGE: 'local-mini' } });
    rmSync(lab.manifest);
    for (const path of ['shop/.git', 'shop/api', 'blog/.git', 'wiki/.git', 'wiki/api'])
      mkdirSync(join(lab.folder, path), { recursive: true });
  });
  afterAll(() => lab.close());

  test.each([
    ['n\n', 2],
    ['\u0003', 130],
  ])('the answer %j writes nothing', async (keys, exit) => {
    const before = files();
    expect(await (await answer('cd shop && paddock up', keys)).ended).toBe(exit);
    expect(files()).toEqual(before);
  });

  test('one answer in a subdirectory gives a node that edits the checkout', async () => {
    const terminal = await answer('cd shop/api && paddock up', '\n');
    expect(await terminal.ended, terminal.screen()).toBe(0);
    await from('shop/api').check(['ssh', '--', 'hostname >made']);
    expect(readFileSync(join(lab.folder, 'shop/api/made'), 'utf8')).toBe('dev\n');
    await from('shop/api').check('plan --exit-code', { env: { PADDOCK_IMAGE: undefined } });
    expect(await from('shop/api').json('status')).toMatchObject({ lab: 'shop' });
  });

  test('another project reaches the node only if it names the lab', async () => {
    for (const other of [from('blog'), lab]) {
      for (const line of ['exec -- hostname', 'ssh -- hostname', 'exec dev hostname'])
        expect(await other.run(line), line).toMatchObject({ exit: 255, stdout: '' });
      for (const line of ['exec --lab shop -- hostname', 'ssh dev.shop -- hostname'])
        expect(await other.check(line), line).toMatchObject({ stdout: 'dev\n', stderr: '' });
    }
    expect(await lab.json('exec -- hostname', { exit: 255 })).toMatchObject({ reason: 'lab_not_selected' });
    expect(await (await answer('cd blog && paddock ssh', 'n\n')).ended).toBe(255);
  });

  test('a copy of the checkout never reaches its node', async () => {
    cpSync(join(lab.folder, 'shop'), join(lab.folder, 'fork'), { recursive: true });
    for (const directory of ['fork', 'fork/api'])
      for (const line of ['exec -- hostname', 'ssh -- hostname', 'exec dev hostname'])
        expect(await from(directory).run(line), directory).toMatchObject({ exit: 255, stdout: '' });
  });

  test('a second checkout changes nothing if the user declines, and otherwise gets its own lab', async () => {
    expect(await (await answer('cd blog && paddock up', 'n\n')).ended).toBe(2);
    expect(readdirSync(join(lab.folder, 'blog'))).toEqual(['.git']);
    expect(await (await answer('cd blog && paddock up', 'y\n')).ended).toBe(0);
    expect(await from('blog').output('--lab blog exec -- ls')).toBe('paddock.yml\n');
  });

  test('a moved project runs no command until its share has followed', async () => {
    renameSync(join(lab.folder, 'blog'), join(lab.folder, 'moved'));
    const { next } = await from('moved').json('exec -- pwd', { exit: 255 });
    await pasteNext(lab, `next: cd moved && ${next[0]}`);
    expect(await from('moved').output('exec -- pwd')).toBe(`${lab.folder}/moved\n`);
  });

  test('up offers to install a missing QEMU, and then continues', { tags: ['root'] }, async () => {
    const qemu = '/usr/bin/qemu-system-x86_64';
    mkdirSync(join(lab.folder, 'bare'));
    writeFileSync(join(lab.folder, 'bare/apt-get'), `#!/bin/sh\n[ "$1" != install ] || umount -l ${qemu}\n`, {
      mode: 0o755,
    });
    const line = `mount --bind /dev/null ${qemu} && cd bare && PATH=$PWD:$PATH paddock up --lab bare`;
    const terminal = await answer(line, '\n', ['unshare', '--mount']);
    await terminal.shows(/Type yes/u);
    terminal.type('yes\n');
    expect(await terminal.ended, terminal.screen()).toBe(0);
    expect(await lab.output('--lab bare exec -- hostname')).toBe('dev\n');
  });

  test('ssh offers to create the lab of a manifest', async () => {
    await from('wiki/api').check('init dev');
    const file = join(lab.folder, 'wiki/paddock.yml');
    const manifest = parseDocument(readFileSync(file, 'utf8'));
    // The virtiofs of older hosts cannot be suspended.
    expect(manifest.deleteIn(['all', 'hosts', '10.10.10.10', 'vm_shares'])).toBe(true);
    writeFileSync(file, String(manifest));
    await expectShell(await answer('cd wiki/api && paddock ssh', '\n'));
  });

  test('after suspend, only ssh without a command offers to continue', async () => {
    await from('wiki').check('suspend');
    for (const line of ['ssh -- true', 'ssh dev true', 'exec -- true'])
      expect(await inTerminal(lab, `cd wiki && paddock ${line}`).ended).toBe(255);
    await expectShell(await answer('cd wiki && paddock ssh', '\n'));
  });
});
