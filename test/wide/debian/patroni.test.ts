/** @module-tag root */
// Runs the drills of examples/patroni as its README does, in a project that has this checkout as its paddock package.
import { readdirSync } from 'node:fs';
import { describe, expect, onTestFinished, test } from 'vitest';
import { debianSkipReason } from '../../lab/images/debian-image.ts';
import { installPackages, openExampleLab } from '../../lab/packages/example-lab.ts';
import { withRealQemu } from '../../lab/with-real-qemu.ts';

const timeoutMs = 90 * 60_000;
const packages = ['patroni', 'postgresql', 'python3-etcd', 'curl', 'etcd-server'];

withRealQemu(() => {
  describe.skipIf(debianSkipReason !== null)('examples/patroni', { timeout: timeoutMs }, () => {
    test('the six drills pass, report no lost commit and leave no lab', async () => {
      const { lab } = await openExampleLab('patroni', packages);
      onTestFinished(() => lab.close());
      const drills = installPackages(lab)(['vitest', 'run', '--reporter=verbose'], timeoutMs);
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
