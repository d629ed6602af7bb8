import { execFileSync } from 'node:child_process';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { rootShell } from '../../lab/commands.ts';
import { type Lab, openLab } from '../../lab/open-lab.ts';
import { oneNode } from '../../lab/two-nodes.ts';
import { withRealQemu } from '../../lab/with-real-qemu.ts';

const manifest = oneNode.replace(
  'nodename: meta',
  '$&, vm_shares: [{ host: src, guest: /src, readonly: false }], vm_disks: [{ path: /data, size: 64MiB, fs: ext4 }]',
);

/** Writes a file only when it is told to exit. */
const service = `setsid sh -c 'trap "sleep 1; echo saved >/data/service; exit" TERM; trap "" HUP; while :; do sleep 1; done'`;
const detached = '</dev/null >/dev/null 2>&1 &';
const blocked = { failures: [{ reason: 'share_blocks_boot', next: ['paddock restart meta'] }] };

async function killServer(lab: Lab) {
  const pids = execFileSync('pgrep', ['-f', `virtiofsd.*--socket-path=${lab.folder}/`], { encoding: 'utf8' });
  for (const pid of pids.trim().split('\n')) process.kill(Number(pid), 'SIGKILL');
  await expect
    .poll(async () => (await lab.json('status')).nodes[0].warningDetails)
    .toMatchObject([{ reason: 'share_server_exited' }]);
}

withRealQemu(() => {
  test("no command waits for a shutdown that needs a share's dead server", async () => {
    const lab = openLab({ manifest }).with({ trim: true });
    onTestFinished(() => lab.close());
    mkdirSync(join(lab.folder, 'src'));
    await lab.check('up');
    await lab.guest('meta', `${service} ${detached}`, rootShell);
    await killServer(lab);
    await lab.guest('meta', `ls /src ${detached} echo root >/root/file; echo data >/data/file`, rootShell);
    await lab.check('stop');
    // A shutdown that times out ends with `quit`.
    expect(lab.state().nodes.meta.vm.outputs.stoppedBy).toBe('powerdown');

    await lab.check('start');
    expect(await lab.guest('meta', 'cat /root/file /data/file /data/service', rootShell)).toBe('root\ndata\nsaved');

    await killServer(lab);
    await lab.check('purge --yes');
    expect(lab.vms()).toEqual([]);
  });

  // The mount of a share alone can finish without its server. The mount of a directory in it cannot.
  test('start fails if the server of a share with guest_dirs dies during the boot', async () => {
    const lab = openLab({ manifest: manifest.replace('readonly: false', '$&, guest_dirs: [node_modules]') });
    onTestFinished(() => lab.close());
    mkdirSync(join(lab.folder, 'src'));
    for (const command of ['up', 'stop']) await lab.check(command);
    const starting = lab.runJson('start');
    await expect.poll(() => lab.state().nodes.meta.vm.outputs.power).toBe('running');
    await killServer(lab);
    expect((await starting).json).toMatchObject(blocked);
    expect((await lab.runJson('up')).json).toMatchObject(blocked);
    expect((await lab.check('restart')).stderr).not.toContain('to shut down');
    await lab.guest('meta', 'touch /src/node_modules/file');
  });

  test('no command waits for a guest setup that hangs in the share', async () => {
    const lab = openLab({ manifest }).with({ trim: true });
    onTestFinished(() => lab.close());
    mkdirSync(join(lab.folder, 'src'));
    await lab.check('up');
    // Like a script of setup, this holds the guest's script lock and reads the share once the server is gone.
    const reader = "flock /run/paddock.lock sh -c 'until [ -e /run/continue ]; do sleep 1; done; ls /src'";
    await lab.guest('meta', `rm /var/lib/paddock/ready; setsid ${reader} ${detached}`, rootShell);
    const applying = lab.runJson('up');
    await lab.guest('meta', 'until grep -qs ^paddock-set-up /run/paddock.*/input; do sleep 1; done', rootShell);
    await killServer(lab);
    await lab.guest('meta', 'touch /run/continue', rootShell);
    expect((await applying).json).toMatchObject(blocked);
    expect((await lab.runJson('up')).json).toMatchObject(blocked);
    await lab.check('stop');
    expect(lab.state().nodes.meta.vm.outputs.stoppedBy).toBe('powerdown');
    expect((await lab.json('start')).nodes).toMatchObject([{ ready: true, warnings: [] }]);
  });
});
