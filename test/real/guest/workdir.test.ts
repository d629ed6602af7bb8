import { mkdirSync, renameSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { buildChangedMini, fullKernel } from '../../lab/images/build-changed-mini.ts';
import { inTerminal } from '../../lab/in-terminal.ts';
import { type Lab, openLab } from '../../lab/open-lab.ts';
import { withRealQemu } from '../../lab/with-real-qemu.ts';

const names = ['a b', `it's "quoted"`, '$HOME $(id) `id`', 'été', 'back\\slash', '-P', 'two\nlines', 'inner-not'];
const table = [
  ...names.map((name) => [`src/${name}`, `/my src/${name}`]),
  ['src', '/my src'],
  ['link', '/my src/a b'],
  ['src/inner/deep', '/inner/deep'],
  ['src/out', '/home/dba'],
  ['src-other', '/home/dba'],
];
let lab: Lab;

function writeManifest(transport, workdir) {
  const vm_shares = [
    { host: 'src', guest: '/my src', transport, workdir },
    { host: 'src/inner', guest: '/inner', workdir },
  ];
  const vm_provision = [{ name: 'where', run: 'pwd >/tmp/where', rerun: 'always' }];
  const vars = { vm_image: 'local-whole', vm_cpu: 1, vm_mem: 256, vm_disk: 1, vm_disks: [], vm_shares, vm_provision };
  writeFileSync(lab.manifest, JSON.stringify({ all: { vars, hosts: { '10.10.10.10': { nodename: 'meta' } } } }));
}

const from = (directory) => lab.with({ cwd: join(lab.folder, directory) });

withRealQemu(() => {
  beforeAll(async () => {
    const base = openLab({ manifest: '' });
    lab = base.with({ env: await buildChangedMini(base, { name: 'whole', changes: fullKernel }) });
    for (const name of [...names, 'inner/deep', '../src-other'])
      mkdirSync(join(lab.folder, 'src', name), { recursive: true });
    symlinkSync('src/a b', join(lab.folder, 'link'));
    symlinkSync('../src-other', join(lab.folder, 'src/out'));
  });
  afterAll(() => lab.close());

  describe.each(['virtiofs', '9p'])('under %s', (transport) => {
    afterAll(() => lab.check('purge --yes'));

    test('up applies the field without a restart or a new hash, and steps stay at home', async () => {
      writeManifest(transport, false);
      await lab.check('up');
      expect(await from('src').output('exec -- pwd')).toBe('/home/dba\n');
      const identity = () => [lab.state().lab.applied.meta.specHash, lab.state().nodes.meta.process];
      const before = identity();
      writeManifest(transport, true);
      await from('src').check('up');
      expect(identity()).toEqual(before);
      expect(await lab.output('exec -- cat /tmp/where')).toBe('/home/dba\n');
    });

    test.each(table)('%j leads to %j', async (directory, expected) => {
      for (const command of ['exec -- pwd', 'ssh -- pwd'])
        expect(await from(directory).output(command)).toBe(`${expected}\n`);
    });

    test('a shell, JSON and --all start there too', async () => {
      const terminal = inTerminal(lab, 'cd link && paddock ssh');
      await terminal.shows(/\$ $/u);
      terminal.type('echo "[$PWD]"; exit 7\n');
      expect([await terminal.ended, terminal.screen()]).toEqual([7, expect.stringContaining('[/my src/a b]')]);
      expect(await from('link').json('exec -- pwd')).toMatchObject({ argv: ['pwd'], stdout: '/my src/a b\n' });
      expect((await from('link').json('exec --all pwd')).nodes).toMatchObject([{ stdout: '/my src/a b\n' }]);
    });

    test('nothing runs from a deleted directory', async () => {
      const under = ['sh', '-c', 'mkdir gone && cd gone && rmdir ../gone && exec "$@"', 'sh'];
      expect(await from('src').json('exec -- pwd', { under, exit: 255 })).toMatchObject({
        reason: 'working_directory_gone',
      });
    });

    test('nothing runs in a share that is hidden or unmounted, until up mounts it', async () => {
      for (const script of ['mount -t tmpfs none /inner', 'umount /inner && umount /inner']) {
        await lab.guest('meta', script, { sudo: true });
        for (const command of ['exec -- pwd', 'ssh -- pwd'])
          expect(await from('src/inner').run(command)).toMatchObject({ exit: 125, stdout: '' });
      }
      await lab.check('up');
      expect(await from('src/inner').output('exec -- pwd')).toBe('/inner\n');
    });

    test('nothing runs in a directory that another has replaced', async () => {
      renameSync(join(lab.folder, 'src/inner'), join(lab.folder, `old-${transport}`));
      mkdirSync(join(lab.folder, 'src/inner/deep'), { recursive: true });
      expect(await from('src/inner').json('exec -- pwd', { exit: 255 })).toMatchObject({ reason: 'share_not_mounted' });
    });
  });
});
