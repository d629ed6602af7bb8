import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { playbookCommand } from '../../../src/cli/ansible-hint.ts';
import { checkout } from '../../lab/checkout.ts';

const script = join(checkout, 'dist', 'paddock-inventory.cjs');

/** The inventory argument, if `install` has put a script into a directory on PATH. */
function inventoryArgument(directory, install) {
  const cwd = mkdtempSync(join(tmpdir(), 'paddock-hint-'));
  onTestFinished(() => rmSync(cwd, { recursive: true }));
  mkdirSync(join(cwd, directory), { recursive: true });
  install(join(cwd, directory, 'paddock-inventory'));
  const invocation = { cwd, env: { PATH: join(cwd, directory) }, commandOptions: { file: null, home: null } };
  return /^ansible-playbook -i paddock\.yml -i (.*) PLAYBOOK$/u.exec(
    playbookCommand(join(cwd, 'paddock.yml'), invocation),
  )[1];
}

test('an installed inventory script is looked up by the shell', () => {
  expect(inventoryArgument('bin', (path) => symlinkSync(script, path))).toBe('"$(command -v paddock-inventory)"');
});

test('under npx, the script is named by its path in the project', () => {
  expect(inventoryArgument('node_modules/.bin', (path) => symlinkSync(script, path))).toBe(
    'node_modules/.bin/paddock-inventory',
  );
});

test.each([
  ['no script', () => undefined],
  ['that of another installation', (path) => writeFileSync(path, '')],
])('with %s on PATH, the script of this installation is named', (_what, install) => {
  expect(inventoryArgument('bin', install)).toContain(script);
});
