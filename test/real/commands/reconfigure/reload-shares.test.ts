import { once } from 'node:events';
import { mkdirSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { withRealQemu } from '../../../lab/with-real-qemu.ts';
import { openLab } from '../../../lab/open-lab.ts';
import { oneNode } from '../../../lab/two-nodes.ts';

withRealQemu(() => {
  test('shares are added, changed and removed on the same disk, and a busy SSH port moves', async () => {
    const lab = openLab({ manifest: oneNode }).with({ timeoutMs: 280_000 });
    onTestFinished(() => lab.close());
    const inGuest = (script: string) => lab.guest('meta', script);
    const reload = async (shares: string) => {
      writeFileSync(lab.manifest, oneNode.replace('nodename: meta', `nodename: meta, vm_shares: [${shares}]`));
      const result = await lab.check('reload --shares');
      expect(result.stdout).not.toContain('warning');
      await lab.check('plan --exit-code');
      expect((await lab.check('up')).stdout).toContain('nothing to do');
      return result;
    };
    for (const name of ['a', 'b']) {
      mkdirSync(join(lab.folder, name));
      writeFileSync(join(lab.folder, name, 'file'), name);
    }
    await lab.check('up');
    await inGuest('echo kept > ~/sentinel');
    await reload('{ host: ./a, guest: /mnt/a }, { host: ./b, guest: /mnt/b }');
    expect(await inGuest('cat /mnt/a/file /mnt/b/file')).toBe('ab');
    await reload('{ host: ./a, guest: /mnt/b }');
    expect(await inGuest('ls /mnt/a; cat /mnt/b/file')).toBe('a');

    await lab.check('stop');
    const holder = createServer().listen(lab.state().nodes['meta']?.sshPort ?? 0, '127.0.0.1');
    onTestFinished(() => void holder.close());
    await once(holder, 'listening');
    expect((await reload('')).stderr).toContain(`(pid ${process.pid})`);
    expect(await inGuest('grep paddock-share /etc/fstab /proc/mounts; cat ~/sentinel')).toBe('kept\n');
  }, 600_000);
});
