import { cpSync, mkdirSync, mkdtempSync, rmSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { checkout } from '../checkout.ts';
import { checkExit } from '../commands.ts';
import { prepareCondaPackage } from '../packages/conda-package.ts';
import { prepareDebianImage } from '../images/debian-image.ts';
import { copyImages } from '../images/mini-image.ts';
import { openLab } from '../open-lab.ts';
import { spawnCommand } from '../run-command.ts';

const timeoutMs = 30 * 60_000;

/** A copy of examples/molecule, with no templates yet. Its network namespace has no route to an inventory address. */
export function openMoleculeExample() {
  const molecule = prepareCondaPackage('molecule', '25.12');
  const cache = mkdtempSync('/tmp/paddock-cache-');
  copyImages(prepareDebianImage(), cache, 'local-debian');
  const lab = openLab({ manifest: '', cache, isolateNetwork: true });
  const [role, bin] = [join(lab.folder, 'role'), join(lab.folder, 'bin')];
  cpSync(join(checkout, 'examples', 'molecule'), role, { recursive: true });
  mkdirSync(bin);
  for (const name of ['paddock', 'paddock-inventory'])
    symlinkSync(join(checkout, 'dist', `${name}.cjs`), join(bin, name));
  const env = { ...lab.env, PATH: `${bin}:${molecule}:${lab.env['PATH']}`, NO_COLOR: '1' };

  /** Runs a program in the role's directory, and returns its output. Throws if it fails. */
  async function run(argv: readonly string[], options = {}): Promise<string> {
    const command = spawnCommand([...lab.enterNetwork, ...argv], { cwd: role, env, timeoutMs, ...options });
    const { stdout, stderr } = checkExit(argv, await command.finished);
    return stdout + stderr;
  }
  return { lab, role, run, close: () => lab.close(() => rmSync(cache, { recursive: true, force: true })) };
}
