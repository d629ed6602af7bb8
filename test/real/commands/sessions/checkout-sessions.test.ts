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

function writeManifest(project, { workdir = true } = {}) {
  const vars = { vm_image: 'local-mini', vm_cpu: 1, vm_mem: 256, vm_disk: 1, vm_disks: [] };
  const dev = { nodename: 'dev', vm_shares: [{ host: '.', guest: '/src', readonly: false, workdir }] };
  const hosts = { '10.10.10.10': dev };
  mkdirSync(path(project), { recursive: true });
  writeFileSync(join(path(project), 'paddock.yml'), JSON.stringify({ all: { vars, hosts } }));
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

  test('up fails until the work directory is mounted', async () => {
    await from('shop').guest('dev', 'cd / && umount -l /src && mount -t tmpfs none /src', { sudo: true });
    const results = [await from('shop').runJson('up'), await from('shop').runJson('up')];
    writeManifest('shop', { workdir: false });
    await from('shop').check('up');
    await from('shop').guest('dev', 'umount -l /src', { sudo: true });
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
