import { afterAll, expect, test } from 'vitest';
import { openCompatLab } from '../../compat/released.ts';

const { run, close } = await openCompatLab();
afterAll(close);

test('up and recreate print the commands for accessing the nodes', async () => {
  for (const args of [['up'], ['recreate', 'db', '--yes']]) {
    const { exit, stdout } = await run(...args);
    expect(exit).toBe(0);
    expect(stdout).toMatch(
      /^Shell: +paddock --home \S+ ssh .*\nAnsible: +paddock --home \S+ ansible-playbook PLAYBOOK$/m,
    );
  }
});
