/** @module-tag root */
// Runs the drills of examples/patroni as its README does, in a project that has this checkout as its paddock package.
import { mkdirSync, readdirSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { checkout } from '../../lab/checkout.ts';
import { debianSkipReason } from '../../lab/debian-image.ts';
import { openExampleLab } from '../../lab/packages/example-lab.ts';
import { spawnCommand } from '../../lab/run-command.ts';
import { withRealQemu } from '../../lab/with-real-qemu.ts';

const timeoutMs = 90 * 60_000;
const packages = ['patroni', 'postgresql', 'python3-etcd', 'curl', 'etcd-server'];

withRealQemu(() => {
  describe.skipIf(debianSkipReason !== null)('examples/patroni', { timeout: timeoutMs }, () => {
    test('the six drills pass, report no lost commit and leave no lab', async () => {
      const { lab } = await openExampleLab('patroni', packages);
      onTestFinished(() => lab.close());
      const modules = join(lab.folder, 'node_modules');
      mkdirSync(modules);
      symlinkSync(checkout, join(modules, 'paddock'));
      symlinkSync(join(checkout, 'node_modules', 'vitest'), join(modules, 'vitest'));

      const vitest = [process.execPath, join(modules, 'vitest', 'vitest.mjs'), 'run', '--reporter=verbose'];
      const env = { ...lab.env, TMPDIR: lab.folder, NO_COLOR: '1' };
      const drills = spawnCommand([...lab.enterNetwork, ...vitest], { cwd: lab.folder, env, timeoutMs });
      drills.child.stdout.pipe(process.stdout, { end: false });
      const { exit, stdout, stderr } = await drills.finished;

      expect(exit, stderr).toBe(0);
      expect(stdout).toContain('6 passed (6)');
      const lostColumn = [...stdout.matchAll(/│ +(\d+) +│$/gmu)].map(([, lost]) => Number(lost));
      expect(lostColumn).toEqual([0, 0, 0, 0, 0, 0]);
      expect(lab.vms()).toEqual([]);
      expect(readdirSync(lab.folder).filter((name) => name.startsWith('paddock-temporary-'))).toEqual([]);
    });
  });
});
