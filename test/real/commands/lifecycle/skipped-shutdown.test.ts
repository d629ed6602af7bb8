import { closeSync, openSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { labPaths } from '../../../../src/core/state/paths.ts';
import { openLab } from '../../../lab/open-lab.ts';
import { oneNode } from '../../../lab/two-nodes.ts';
import { withRealQemu } from '../../../lab/with-real-qemu.ts';

const manifest = oneNode.replace('meta', 'meta, vm_disks: [{ path: /data, size: 64MiB, persistent: true }]');

withRealQemu(() => {
  test('a guest is shut down only if one of its disks survives', async () => {
    const lab = openLab({ manifest });
    onTestFinished(() => lab.close());
    const consoleAfter = async (command: string) => {
      // The command deletes the log, which stays readable while it is open.
      const log = openSync(join(lab.home, labPaths.serialLog(lab.state().nodes.meta.folder)), 'r');
      onTestFinished(() => closeSync(log));
      await lab.check([command, '--yes']);
      expect(lab.vms()).toEqual([]);
      return readFileSync(log, 'utf8');
    };
    await lab.check('up');
    await lab.guest('meta', 'echo unsynced >/data/file', { sudo: true });
    expect(await consoleAfter('destroy')).toContain('Power down');
    await lab.check('up');
    expect(await lab.guest('meta', 'cat /data/file')).toBe('unsynced\n');
    expect(await consoleAfter('purge')).not.toContain('Power down');
  });
});
