// Runs examples/molecule on one Debian guest. The network namespace has no route to an inventory address.
import { cpSync, existsSync, mkdirSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { checkout } from '../../lab/checkout.ts';
import { checkExit } from '../../lab/commands.ts';
import { debianSkipReason, prepareDebianImage } from '../../lab/debian-image.ts';
import { prepareCondaPackage } from '../../lab/conda-package.ts';
import { openLab } from '../../lab/open-lab.ts';
import { spawnCommand } from '../../lab/run-command.ts';

const timeoutMs = 30 * 60_000;

test.skipIf(debianSkipReason !== null)('Molecule tests a role and logs in', { timeout: 2 * timeoutMs }, async () => {
  const molecule = prepareCondaPackage('molecule', '25.12');
  const lab = openLab({ manifest: '', cache: prepareDebianImage(), isolateNetwork: true });
  onTestFinished(() => lab.close());
  const [cwd, copy, bin] = ['role', 'copy/role', 'bin'].map((name) => join(lab.folder, name));
  for (const role of [cwd, copy]) cpSync(join(checkout, 'examples', 'molecule'), role, { recursive: true });
  mkdirSync(bin);
  for (const name of ['paddock', 'paddock-inventory'])
    symlinkSync(join(checkout, 'dist', `${name}.cjs`), join(bin, name));
  const env = { ...lab.env, PATH: `${bin}:${molecule}:${lab.env.PATH}`, NO_COLOR: '1' };
  async function run(argv, options = {}) {
    const command = spawnCommand([...lab.enterNetwork, ...argv], { cwd, env, timeoutMs, ...options });
    const { stdout, stderr } = checkExit(argv, await command.finished);
    return stdout + stderr;
  }

  await run(['molecule', 'create']);
  // Molecule asks the terminal for its size.
  const stdin = 'echo "logged in to $(hostname)"; exit\n';
  expect(await run(['script', '-qec', 'molecule login', '/dev/null'], { stdin })).toContain('logged in to web');

  await run(['molecule', 'destroy'], { cwd: copy });
  expect(lab.vms()).toHaveLength(1);

  expect(await run(['molecule', 'test'])).toContain('All assertions passed');
  expect(lab.vms()).toEqual([]);
  // The scenario ignores the lab that the user's environment selects.
  expect(existsSync(lab.home)).toBe(false);
});
