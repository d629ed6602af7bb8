// Runs examples/molecule on one Debian guest.
import { cpSync, existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { debianSkipReason } from '../../lab/images/debian-image.ts';
import { openMoleculeExample } from '../../lab/provision/molecule.ts';

test.skipIf(debianSkipReason !== null)('Molecule tests a role and logs in', { timeout: 60 * 60_000 }, async () => {
  const { lab, role, run, close } = openMoleculeExample();
  onTestFinished(close);
  const copy = join(lab.folder, 'copy/role');
  cpSync(role, copy, { recursive: true });

  await run(['molecule', 'create']);
  // Molecule asks the terminal for its size.
  const stdin = 'echo "logged in to $(hostname)"; exit\n';
  for (const login of ['molecule login', 'LOGIN_NODE=web molecule login'])
    expect(await run(['script', '-qec', login, '/dev/null'], { stdin })).toContain('logged in to web');

  await run(['molecule', 'destroy'], { cwd: copy });
  expect(lab.vms()).toHaveLength(1);

  // Only the matrix now names an image that exists.
  const manifest = join(role, 'molecule/default/paddock.yml');
  writeFileSync(manifest, readFileSync(manifest, 'utf8').replace('local-debian', 'local-absent'));
  const output = await run(['sh', '-c', '! ANSIBLE_VERBOSITY=1 ./test-images.sh local-missing local-debian']);
  for (const text of ['cache hit', 'All assertions passed', 'The role failed on: local-missing\n'])
    expect(output).toContain(text);
  expect(lab.vms()).toEqual([]);
  // The scenario ignores the lab that the user's environment selects.
  expect(existsSync(lab.home)).toBe(false);
});
