/** @module-tag root */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { acceptsKeyOf } from '../../lab/clones.ts';
import { rootShell } from '../../lab/commands.ts';
import { debianSkipReason, prepareDebianImage } from '../../lab/debian-image.ts';
import { type Lab, openLab } from '../../lab/open-lab.ts';
import { stockImage } from '../../lab/stock-image.ts';
import { withRealQemu } from '../../lab/with-real-qemu.ts';

const timeout = 60 * 60_000;
const manifest = (image: string) => `all:
  vars: { vm_image: ${image}, vm_cpu: 1, vm_mem: 1GiB, vm_disk: 8GiB }
  hosts:
    10.10.10.10: { nodename: meta, vm_user_data: user-data, vm_disks: [{ path: /data, size: 1GiB }] }
`;
const userData = `#cloud-config
bootcmd: ["echo boot >>/var/boots"]
runcmd: ["echo first >>/var/firsts"]
`;
const noRewrite = expect.not.arrayContaining([expect.stringMatching(/^names:/u)]);

withRealQemu(() => {
  if (debianSkipReason !== null) {
    test.skip(debianSkipReason, () => undefined);
    return;
  }

  // Debian 13's SSH server has to be told about a new host key.
  test.each(['local-debian', 'local-stock'])(
    'clones of %s get their own keys in all accounts, keep their host name, and cloud-init repeats no first boot',
    { timeout },
    async (image) => {
      const lab = openLab({
        manifest: manifest(image),
        cache: prepareDebianImage(),
        isolateNetwork: true,
        checkUnits: true,
      });
      onTestFinished(() => lab.close());
      writeFileSync(join(lab.folder, 'user-data'), userData);
      const env = image === 'local-stock' ? { PADDOCK_CACHE: join(lab.folder, 'cache') } : {};
      const source = lab.with({ ...rootShell, env, timeoutMs: timeout });
      const [warm, cold] = ['warm', 'cold'].map(source.named);
      if (image === 'local-stock')
        await source.check(['image', 'import', stockImage(), '--name', 'stock', '--boot', 'uefi']);
      await source.check('up');
      await source.guest('meta', 'echo kept >/data/kept');
      await source.guest(
        'meta',
        `cloud-init status --wait >/dev/null; hostnamectl set-hostname db1.corp
        useradd -m -p '*' app && cp -r ~dba/.ssh ~app/ && chown -R app: ~app/.ssh`,
      );
      const facts = 'cloud-init status --wait >/dev/null; hostname; cat /data/kept /var/firsts; wc -l </var/boots';
      const expectOwnKeys = async (copy: Lab, origin: Lab) => {
        for (const user of ['dba', 'app'])
          expect([await acceptsKeyOf(copy, copy, user), await acceptsKeyOf(copy, origin, user)]).toEqual([true, false]);
      };
      const hostKey = 'ssh-keygen -y -f /etc/ssh/ssh_host_ed25519_key';
      const hostKeys = [await source.guest('meta', hostKey)];

      await source.check('snapshot save ready');
      await source.check('stop');
      const { nodes } = await source.json('clone warm --snapshot ready');
      expect(nodes).toMatchObject([{ ready: true, warnings: [] }]);
      expect(await warm.guest('meta', facts)).toBe('db1.corp\nkept\nfirst\n1');
      await expectOwnKeys(warm, source);
      expect((await warm.json('restart')).nodes).toMatchObject([{ repairs: noRewrite }]);
      expect(await warm.guest('meta', facts)).toBe('db1.corp\nkept\nfirst\n2');
      await expectOwnKeys(warm, source);
      hostKeys.push(await warm.guest('meta', hostKey));

      await warm.check('stop');
      await warm.check('clone cold');
      expect((await cold.json('up')).nodes).toMatchObject([{ ready: true, warnings: [], repairs: noRewrite }]);
      expect(await cold.guest('meta', facts)).toBe('db1.corp\nkept\nfirst\n3');
      await expectOwnKeys(cold, warm);
      expect(new Set([...hostKeys, await cold.guest('meta', hostKey)]).size).toBe(3);
    },
  );
});
