import { readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { openLab } from '../../lab/open-lab.ts';
import { oneNode } from '../../lab/two-nodes.ts';

test('an adoption lists the files of a lost snapshot and suspension, which no clone needs', async () => {
  const lab = openLab({ manifest: oneNode }).with({ timeoutMs: 500_000 });
  onTestFinished(() => lab.close());
  for (const command of ['up', 'exec meta -- ln -s kept marker']) await lab.json(command);
  const clone = `--home ${lab.folder}/.paddock-labs/copy`;
  const listed = async (option: string) =>
    (await lab.json(`recover --adopt ${option}`)).leftAlone.map(({ path }) => path);
  for (const command of ['exec meta -- sync', 'snapshot save warm', 'clone copy --snapshot warm', 'suspend'])
    await lab.json(command);
  await lab.json(`${clone} suspend`);
  expect(await listed('--dry-run')).toEqual([]);

  const { folder } = lab.state().nodes.meta;
  const names = readdirSync(join(lab.home, folder)).filter((name) => name.startsWith('paddock-'));
  expect(names).toEqual(['paddock-snapshot-warm+0.layer', 'paddock-snapshot-warm.memory', 'paddock-suspend.memory']);
  const files = names.map((name) => `${folder}/${name}`);
  rmSync(join(lab.home, 'state'), { recursive: true });
  expect(await listed('--yes')).toEqual(files);
  expect(await listed('--dry-run')).toEqual(files);

  for (const file of files) rmSync(join(lab.home, file));
  expect(await listed('--dry-run')).toEqual([]);
  await lab.json(`${clone} resume`);
  expect(await lab.json(`${clone} exec meta -- readlink marker`)).toMatchObject({ stdout: 'kept\n' });
  await lab.json(`${clone} purge --yes`);
});
