import { appendFileSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { temporaryDirectory } from '../../fakes/temporary-directory.ts';
import { copyMiniImages, prepareMiniImage } from '../../lab/images/mini-image.ts';
import { type Lab, openLab } from '../../lab/open-lab.ts';

const manifest = (image: string) => `all:
  vars: { vm_image: ${image}, vm_cpu: 1, vm_mem: 256MiB, vm_disk: 1GiB, vm_disks: [] }
  hosts:
    10.10.10.10: { nodename: meta }
`;

let lab: Lab;

beforeAll(async () => {
  const cache = temporaryDirectory('paddock-cache-');
  copyMiniImages(prepareMiniImage(), cache);
  lab = openLab({ manifest: manifest('local-mini'), cache }).with({ timeoutMs: 500_000 });
  await lab.json('up');
  await lab.json('exec meta -- ln -s kept marker');
});
afterAll(() => lab.close());

test('an adoption lists the files of a lost snapshot and suspension, which no clone needs', async () => {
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
  await lab.json('up');
});

test('an imported lab whose image is not cached uses its own copy', async () => {
  await lab.json('image commit meta golden');
  writeFileSync(lab.manifest, manifest('local-golden'));
  for (const command of ['recreate --yes', 'export lab.tar.gz', 'purge --yes']) await lab.json(command);
  rmSync(join(lab.cache, 'images'), { recursive: true });
  await lab.json('import lab.tar.gz --no-start');

  await lab.json('recreate meta --yes');
  appendFileSync(lab.manifest, '    10.10.10.11: { nodename: added }\n');
  expect((await lab.json('plan')).blocked).toEqual([]);
  await lab.json('up added');
  expect(await lab.json('exec added -- readlink marker')).toMatchObject({ stdout: 'kept\n' });
  expect(await lab.json('exec meta -- readlink marker')).toMatchObject({ stdout: 'kept\n' });
});
