import { execFileSync, spawnSync } from 'node:child_process';
import { mkdirSync, readdirSync, readFileSync, statSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { withRealQemu } from '../../lab/with-real-qemu.ts';
import { openLab } from '../../lab/open-lab.ts';
import { oneNode } from '../../lab/two-nodes.ts';
import { needs } from '../../setup/needs.ts';

const shares = 'vm_shares: [{ host: ., guest: /src, readonly: false }, { host: ../reference, guest: /reference }]';

const manifest = (mib: number) => oneNode.replace('256MiB', `${mib}MiB`).replace('nodename: meta', `$&, ${shares}`);

withRealQemu(() => {
  test(
    'doctor, plan and up agree about a user without subordinate IDs',
    needs('root', process.getuid?.() === 0),
    async () => {
      const sharing = oneNode.replace('nodename: meta', 'nodename: meta, vm_shares: [{ host: src, guest: /src }]');
      const lab = openLab({ manifest: sharing, ordinaryUser: true });
      onTestFinished(() => lab.close());
      execFileSync('install', ['-d', '-o', String(lab.uid), join(lab.folder, 'src')]);
      writeFileSync(join(lab.folder, '.host', 'subuid'), '');
      // Like QEMU 7's virtiofsd without root, this stand-in fails even to print its help.
      writeFileSync(join(lab.folder, 'virtiofsd'), '#!/bin/sh\nexit 1\n', { mode: 0o755 });
      const env = { PATH: `${lab.folder}:${lab.env['PATH']}` };
      const json = async (command: string) => (await lab.run([command, '--json'], { env })).stdout;
      expect(await json('doctor')).toContain('/etc/subuid');
      expect(JSON.parse(await json('plan'))).toMatchObject({ blocked: [{ reason: 'share_no_way' }] });
      expect(JSON.parse(await json('up'))).toMatchObject({ reason: 'share_no_way', left: 'nothing' });
    },
  );

  test('an ordinary user shares the project directory', { tags: ['root'] }, async () => {
    const lab = openLab({ manifest: '', ordinaryUser: true });
    onTestFinished(() => lab.close());
    const project = join(lab.folder, 'my, $project');
    const reference = join(lab.folder, 'reference');
    const sockets = join(lab.folder, 'r  un');
    for (const directory of [project, reference, sockets]) mkdirSync(directory, { mode: 0o755 });
    writeFileSync(join(project, 'paddock.yml'), manifest(512));
    writeFileSync(join(project, 'notes'), 'host\n', { mode: 0o644 });
    writeFileSync(join(reference, 'private'), 'readable\n', { mode: 0o600 });
    writeFileSync(join(lab.folder, 'outside'), 'outside\n');
    symlinkSync('../outside', join(project, 'link'));
    execFileSync('chown', ['-R', `${lab.uid}:${lab.uid}`, project, reference, sockets]);
    const run = (...words: string[]) => lab.run(words, { cwd: project, env: { XDG_RUNTIME_DIR: sockets } });
    const inGuest = (script: string) => run('exec', 'meta', '--', 'sh', '-ec', script);
    const hasServers = () => spawnSync('pgrep', ['-f', `virtiofsd.*${sockets}`]).status === 0;

    const up = await run('up', '--json');
    expect(up.exit, up.stdout + up.stderr).toBe(0);
    expect(JSON.parse((await run('status', '--json')).stdout)).toMatchObject({ nodes: [{ warnings: [] }] });
    const edited = await inGuest(
      'cd /src; echo guest >>notes; mkdir bin; echo "echo ran" >new; mv new bin/run; chmod +x bin/run; bin/run; sudo touch by-root; stat -c %U:%G notes; cat /reference/private',
    );
    expect(edited.stdout, edited.stderr).toBe('ran\ndba:dba\nreadable\n');
    expect(readFileSync(join(project, 'notes'), 'utf8')).toBe('host\nguest\n');
    for (const name of ['notes', 'bin', 'bin/run']) {
      expect(statSync(join(project, name))).toMatchObject({ uid: lab.uid, gid: lab.uid });
    }
    expect(statSync(join(project, 'bin/run')).mode & 0o777).toBe(0o755);

    const refused = await inGuest('sudo mount -o remount,rw /reference; sudo touch /reference/x || cat /src/link');
    expect(refused.stderr).toMatch(/Read-only file system.*No such file/su);
    expect(readdirSync(reference)).toEqual(['private']);

    // Hotplugged memory must also be shared with the server.
    writeFileSync(join(project, 'paddock.yml'), manifest(768));
    expect(await run('resize', 'meta')).toMatchObject({ exit: 0 });
    const sum = await inGuest(
      'dd if=/dev/urandom of=/dev/shm/a bs=1M count=400 || :; cp /dev/shm/a /src; md5sum </dev/shm/a',
    );
    expect(execFileSync('md5sum', [join(project, 'a')], { encoding: 'utf8' }).slice(0, 32)).toBe(
      sum.stdout.slice(0, 32),
    );

    expect(hasServers()).toBe(true);
    expect((await run('purge', '--yes')).exit).toBe(0);
    expect(hasServers()).toBe(false);
  });
});
