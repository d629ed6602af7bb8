// The script with which the workflows boot a lab on macOS, here with the Linux archive and mini guests.
import { copyFileSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { execa } from 'execa';
import { expect, onTestFinished, test } from 'vitest';
import { buildChangedMini, fullKernel } from '../../lab/images/build-changed-mini.ts';
import { unpackPackage } from '../../lab/releases/built-package.ts';
import { checkout } from '../../lab/checkout.ts';
import { openLab } from '../../lab/open-lab.ts';

test('the archive passes', { tags: ['root'] }, async () => {
  const { exitCode, stdout, stderr } = await checkPackage('');
  expect(exitCode, stderr).toBe(0);
  expect(stdout).toContain('passed all checks');
});

test('a package whose restore loads no memory fails', { tags: ['root'] }, async () => {
  const { exitCode, stderr } = await checkPackage('[ "$2" != restore ] || set -- "$@" --disk-only');
  expect(stderr).toContain('error: the boot ID');
  expect(exitCode).toBe(1);
});

/** `prelude` is a shell command that runs before each call of Paddock. */
async function checkPackage(prelude: string) {
  const lab = openLab({ manifest: '', ordinaryUser: true, isolateNetwork: true });
  onTestFinished(() => lab.close());
  const { paddock } = unpackPackage(join(lab.folder, 'package'));
  writeFileSync(join(lab.folder, 'paddock'), `#!/bin/sh\n${prelude}\nexec ${paddock} "$@"\n`, { mode: 0o755 });
  copyFileSync(join(checkout, 'scripts/check-package.sh'), join(lab.folder, 'check.sh'));
  const [program, ...args] = [...lab.enterNetwork, ...lab.enterHost, './check.sh', './paddock', 'local-9p', 'tcg'];
  const cache = await buildChangedMini(lab, { name: '9p', changes: fullKernel });
  const env = { ...lab.env, ...cache, TMPDIR: lab.folder };
  const result = await execa(program, args, { cwd: lab.folder, env, extendEnv: false, reject: false });
  expect(lab.vms()).toEqual([]);
  expect(readdirSync(lab.folder).filter((name) => name.startsWith('paddock-check-'))).toEqual([]);
  return result;
}
