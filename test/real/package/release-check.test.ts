// The script with which the workflows boot a lab on macOS, here with the Linux archive and mini guests.
import { copyFileSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { execa } from 'execa';
import { expect, onTestFinished, test } from 'vitest';
import { buildChangedMini, fullKernel } from '../../lab/images/build-changed-mini.ts';
import { unpackPackage } from '../../lab/releases/built-package.ts';
import { checkout } from '../../lab/checkout.ts';
import { openLab } from '../../lab/open-lab.ts';

test('the archive passes', { tags: ['root'] }, async () => {
  const lab = openLab({ manifest: '', ordinaryUser: true, isolateNetwork: true });
  onTestFinished(() => lab.close());
  const { paddock } = unpackPackage(join(lab.folder, 'package'));
  copyFileSync(join(checkout, 'scripts/check-package.sh'), join(lab.folder, 'check.sh'));
  const [program, ...args] = [...lab.enterNetwork, ...lab.enterHost, './check.sh', paddock, 'local-9p', 'tcg'];
  const cache = await buildChangedMini(lab, { name: '9p', changes: fullKernel });
  const env = { ...lab.env, ...cache, TMPDIR: lab.folder };
  const { exitCode, stdout, stderr } = await execa(program, args, {
    cwd: lab.folder,
    env,
    extendEnv: false,
    reject: false,
  });
  expect(exitCode, stderr).toBe(0);
  expect(stdout).toContain('passed all checks');
  expect(lab.vms()).toEqual([]);
  expect(readdirSync(lab.folder).filter((name) => name.startsWith('paddock-check-'))).toEqual([]);
});
