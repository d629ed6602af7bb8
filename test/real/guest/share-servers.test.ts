/** @module-tag root */
import { execFileSync } from 'node:child_process';
import { mkdirSync, readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { rootShell } from '../../lab/commands.ts';
import { type LabOptions, openLab } from '../../lab/open-lab.ts';
import { expectFreshHeldFile, expectFreshReads } from '../../lab/shares/fresh-reads.ts';
import { withRealQemu } from '../../lab/with-real-qemu.ts';

const numbers = (length: number) => Array.from({ length }, (_, index) => index);

/** Opens a lab with the node `meta`, and creates the directories of its shares. */
function openLabWith(variables, host: Partial<LabOptions>) {
  const vars = { vm_image: 'local-mini', vm_cpu: 1, vm_mem: '512MiB', vm_disks: [], ...variables };
  const manifest = JSON.stringify({ all: { vars, hosts: { '10.10.10.10': { nodename: 'meta' } } } });
  const lab = openLab({ manifest, ordinaryUser: true, ...host }).with({ trim: true });
  onTestFinished(() => lab.close());
  for (const share of vars.vm_shares) {
    mkdirSync(join(lab.folder, share.host));
    execFileSync('chown', ['--reference', lab.folder, join(lab.folder, share.host)]);
  }
  return lab;
}

withRealQemu(() => {
  describe.each([
    { name: 'the host QEMU', host: {} },
    { name: 'virtiofsd 1.13', host: { qemu10: true } },
  ])('share servers with $name', { timeout: 20 * 60_000 }, ({ host }) => {
    test('the most cached shares start with the most disks, and each has an exact twin', async () => {
      const vm_shares = numbers(8).map((n) => ({ host: `s${n}`, guest: `/s${n}`, cache: true, readonly: n === 0 }));
      const vm_disks = numbers(16).map((n) => ({ path: `/d${n}`, size: '64MiB', fs: 'ext4' }));
      const lab = openLabWith({ vm_shares, vm_disks }, host);
      await lab.check('up');
      const mountTwins = 'for n in $(seq 0 7); do mkdir /twin$n; mount -t virtiofs paddock-git-$n /twin$n; done';
      await lab.guest('meta', mountTwins, rootShell);
      await expectFreshReads(lab, join(lab.folder, 's7'), '/twin7');
      await expectFreshHeldFile(lab, join(lab.folder, 's7'), '/twin7');
      expect(statSync(join(lab.folder, 's7', 'same.read')).uid).toBe(lab.uid);
      expect(await lab.guest('meta', 'touch /twin0/file 2>&1 || :', rootShell)).toContain('Read-only file system');

      const twins = execFileSync('pgrep', ['-f', `virtiofsd.*--socket-path=${lab.folder}/[^ ]*fs15`], {
        encoding: 'utf8',
      });
      for (const pid of twins.trim().split('\n')) process.kill(Number(pid), 'SIGKILL');
      await expect
        .poll(async () => (await lab.json('status')).nodes[0].warningDetails, { timeout: 60_000 })
        .toMatchObject([{ reason: 'share_server_exited', message: expect.stringContaining('/s7') }]);
      const serverFiles = () => readdirSync(lab.folder, { recursive: true }).filter((name) => /\.fs\d+/u.test(name));
      expect(serverFiles()).not.toEqual([]);
      await lab.check('destroy --yes');
      expect(serverFiles()).toEqual([]);
    });

    test('purge leaves no file of a server in the runtime directory', async () => {
      const lab = openLabWith({ vm_shares: [{ host: 'src', guest: '/src' }] }, host);
      await lab.check('up');
      await lab.check('purge --yes');
      const entries = readdirSync(join(lab.folder, 'run'), { recursive: true, withFileTypes: true });
      expect(entries.filter((entry) => !entry.isDirectory()).map(({ name }) => name)).toEqual([]);
    });

    test('with node_admin_uid: host, a node and its clone see the IDs of the host', async () => {
      const vm_shares = [{ host: 'src', guest: '/src', readonly: false }];
      const lab = openLabWith({ node_admin_uid: 'host', vm_shares }, { ...host, groupId: 100 });
      await lab.check('up');
      await lab.check('stop');
      await lab.check('clone copy --writable-shares');
      const copy = lab.named('copy');
      await copy.check('start');
      await lab.check('start');
      for (const [index, each] of [lab, copy].entries()) {
        const ids = await each.guest(
          'meta',
          `touch /src/${index}; echo $(id -u):$(id -g) $(stat -c %u:%g /src /src/${index})`,
        );
        expect(ids.split(' ')).toEqual(Array(3).fill(`${lab.uid}:100`));
        expect(statSync(join(lab.folder, 'src', String(index)))).toMatchObject({ uid: lab.uid, gid: 100 });
        expect((await each.json('status')).nodes[0].warnings).toEqual([]);
      }
      await copy.check('purge --yes');
    });
  });
});
