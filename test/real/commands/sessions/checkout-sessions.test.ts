// `ssh`, `exec` and `up` in a project that has a share with `workdir`.
import { cpSync, existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { type Lab, openLab } from '../../../lab/open-lab.ts';
import { withRealQemu } from '../../../lab/with-real-qemu.ts';

let lab: Lab;
const path = (name) => join(lab.folder, name);
const from = (directory) => lab.with({ cwd: path(directory) });
const paste = (directory, line) => from(directory).check(line.split(' ').slice(1));
const refused = { exit: 255 };

function writeManifest(project, { host = '.', workdir = true, hasPeer = false } = {}) {
  const vars = { vm_image: 'local-mini', vm_cpu: 1, vm_mem: 256, vm_disk: 1, vm_disks: [] };
  const dev = { nodename: 'dev', vm_shares: [{ host, guest: '/src', readonly: false, workdir }] };
  const hosts = { '10.10.10.10': dev, ...(hasPeer && { '10.10.10.11': { nodename: 'tr' } }) };
  // `env` is also a program.
  const children = Object.fromEntries(['env', 'web'].map((name) => [name, { hosts: { '10.10.10.10': {} } }]));
  mkdirSync(join(path(project), 'app'), { recursive: true });
  writeFileSync(join(path(project), 'paddock.yml'), JSON.stringify({ all: { vars, hosts, children } }));
}

withRealQemu(() => {
  beforeAll(async () => {
    lab = openLab({ manifest: '' }).with({ env: { PADDOCK_HOME: undefined } });
    writeManifest('shop', { workdir: false });
    await from('shop').check('up');
  });
  afterAll(() => lab.close());

  test('a workdir that is not applied yet gives a warning', async () => {
    writeManifest('shop');
    const result = await from('shop').check('exec -- pwd');
    await from('shop').check('up');
    expect(result).toMatchObject({
      stdout: '/home/dba\n',
      stderr: expect.stringMatching(/^warning: .*paddock up dev\n$/u),
    });
    expect(await from('shop').check('exec -- pwd')).toMatchObject({ stdout: '/src\n', stderr: '' });
  });

  describe.each(['exec', 'ssh'])('the first word after -- of %s', (command) => {
    test('is the program, even if a group has its name', async () => {
      expect(await from('shop').check(`${command} -- env pwd`)).toMatchObject({ stdout: '/src\n', stderr: '' });
    });

    test.each(['web', 'dev'])('never selects %s, and a warning says where that word goes', async (word) => {
      writeFileSync(path('shop/notes'), '');
      const { exit, stderr } = await from('shop').run(`${command} -- ${word} rm notes`);
      expect([exit, existsSync(path('shop/notes'))]).toEqual([127, true]);
      expect(stderr).toContain(`${command} ${word} -- COMMAND`);
    });

    test('gets no warning if it is only an unknown program', async () => {
      expect(await from('shop').run(`${command} -- absent.sh`)).toMatchObject({
        exit: 127,
        stderr: expect.not.stringContaining('warning'),
      });
    });
  });

  test('up fails until the work directory is mounted', async () => {
    await from('shop').guest('dev', 'cd / && umount -l /src && mount -t tmpfs none /src', { sudo: true });
    const results = [await from('shop').runJson('up'), await from('shop').runJson('up')];
    writeManifest('shop', { workdir: false });
    await from('shop').check('up');
    await from('shop').guest('dev', 'umount /src', { sudo: true });
    writeManifest('shop');
    await from('shop').check('up');
    for (const result of results)
      expect(result).toMatchObject({ exit: 4, json: { reason: 'share_not_mounted', next: [] } });
    expect(await from('shop').output('exec -- pwd')).toBe('/src\n');
  });

  describe('nothing starts at home', () => {
    async function expectRefusalAndRepair(project) {
      writeFileSync(join(path(project), 'name'), project);
      expect(await from(project).run('ssh -- pwd')).toMatchObject({ exit: 255, stdout: '' });
      expect((await from(project).runJson('exec --all pwd')).json.nodes).toMatchObject([{ exitStatus: null }]);
      const { reason, next } = await from(project).json('exec -- pwd', refused);
      expect([reason, next]).toEqual(['share_not_mounted', [expect.stringMatching(/ reload .*--shares /u)]]);
      await paste(project, next[0]);
      expect(await from(project).output('exec -- cat name')).toBe(project);
    }

    test('after the share was pointed at another checkout', async () => {
      writeManifest('worktree');
      await from('worktree').check('--lab shop reload --shares -f paddock.yml');
      await expectRefusalAndRepair('shop');
    });

    test('in a moved project whose old path has a new clone', async () => {
      await from('shop').check('reload --shares');
      renameSync(path('shop'), path('shop.old'));
      cpSync(path('shop.old'), path('shop'), { recursive: true });
      await expectRefusalAndRepair('shop.old');
    });
  });

  test('in the project but outside its share, a command starts at home with one warning', async () => {
    writeManifest('shop.old', { host: 'app', hasPeer: true });
    await from('shop.old').check('reload --shares dev');
    const warned = { stdout: '/home/dba\n', stderr: expect.stringMatching(/^warning: .*home directory.*\n$/u) };
    for (const command of ['exec -- pwd', 'ssh -- pwd', `--home ${path('.paddock-labs/shop')} exec -- pwd`])
      expect(await from('shop.old').check(command)).toMatchObject(warned);
    expect(await from('shop.old/app').check('exec -- pwd')).toMatchObject({ stdout: '/src\n', stderr: '' });
    const manifest = readFileSync(path('shop.old/paddock.yml'));
    writeFileSync(path('shop.old/paddock.yml'), '{');
    const withBrokenManifest = await from('shop.old').run('exec -- pwd');
    writeFileSync(path('shop.old/paddock.yml'), manifest);
    expect(withBrokenManifest).toMatchObject(warned);
  });

  test('a node after -- is not used in place of a stopped control node', async () => {
    const project = from('shop.old/app');
    await project.check('up');
    await project.check('stop dev');
    const { exit, stdout, stderr } = await project.run('exec -- tr hostname');
    expect({ exit, stdout }).toEqual({ exit: 255, stdout: '' });
    expect(stderr).toContain('exec tr -- COMMAND');
    expect(await project.output('exec tr -- hostname')).toBe('tr\n');
  });

  test('a project that takes the name of a purged lab does not inherit its SSH names', async () => {
    await from('shop.old').check('ssh-config --install');
    await from('shop.old').check('destroy --yes');
    await from('shop.old').check('up dev');
    expect(readFileSync(path('.ssh/config'), 'utf8')).toContain('Include');
    await from('shop.old').check('purge --yes');
    mkdirSync(path('other/shop'), { recursive: true });
    const vars = { vm_image: 'local-mini', vm_cpu: 1, vm_mem: 256, vm_disk: 1, vm_disks: [] };
    writeFileSync(path('other/shop/paddock.yml'), JSON.stringify({ all: { vars, hosts: { '10.10.10.10': {} } } }));
    await from('other/shop').check('up --no-wait');
    expect(await from('other/shop').json('status')).toMatchObject({ lab: 'shop' });
    expect(existsSync(path('.ssh/config'))).toBe(false);
  });
});
