import { expect, onTestFinished, test } from 'vitest';
import { rootShell } from '../../lab/commands.ts';
import { pasteNext } from '../../lab/in-terminal.ts';
import { openLab } from '../../lab/open-lab.ts';
import { withRealQemu } from '../../lab/with-real-qemu.ts';

const disks = ['/data', '/frozen'].map((path) => ({ path, size: '1GiB', fs: 'ext4' }));
const vars = { vm_image: 'local-mini', vm_cpu: 1, vm_mem: 256, vm_disk: 1, vm_disks: disks };
const manifest = JSON.stringify({ all: { vars, hosts: { '10.10.10.10': { nodename: 'a' } } } });

withRealQemu(() => {
  test('healed disk errors are reported until a restart, and a read-only mount is not', {
    timeout: 1_200_000,
  }, async () => {
    const lab = openLab({ manifest, isolateNetwork: true }).with({ ...rootShell, timeoutMs: 600_000 });
    onTestFinished(() => lab.close());
    const warnings = async (command) => (await lab.json(command)).nodes[0].warnings.join('\n');
    await lab.check('up');
    await lab.guest('a', 'echo kept >/data/file; mount -o remount,ro /frozen; sync');
    await lab.check('status --check --exit-code');

    for (const [path, expected] of [
      ['/data', /^\/data cannot be written/u],
      ['/', /^\/, \/data cannot be written/u],
    ]) {
      // The writer starts first, because a login needs the root disk.
      const writer = `while mktemp -p ${path}; do sync -f ${path} || :; sleep 1; done; echo failed ${path}. >/dev/console`;
      await lab.guest('a', `(${writer}) </dev/null >/dev/null 2>&1 &`);
      await lab.check(`fault disk a ${path} --errors`);
      await expect.poll(() => lab.output('logs a'), { interval: 2000 }).toContain(`failed ${path}.`);
      await lab.check('fault heal');
      expect.soft(await warnings('up')).toMatch(expected);
      expect.soft(await warnings('status --check')).toMatch(expected);
      expect((await lab.runGuest('a', `touch ${path}/new`)).exit).toBe(1);
    }

    await pasteNext(lab, (await lab.check('status --check --exit-code', { exit: 10 })).stdout);
    await lab.check('status --check --exit-code');
    expect(await lab.json('up')).toMatchObject({ operationId: null, nodes: [{ warnings: [] }] });
    expect(await lab.guest('a', 'touch /new /data/new; cat /data/file')).toBe('kept');
  });
});
