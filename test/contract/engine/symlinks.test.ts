import { readdirSync, renameSync, symlinkSync, unlinkSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { type FakeLab, openFakeLab } from '../../crash/fake-lab.ts';
import { sampleRows } from '../../setup/tiers.ts';

const manifest = `all:
  vars: { vm_image: local-empty, vm_cpu: 1, vm_mem: 256MiB, vm_disk: 1GiB }
  hosts:
    10.10.10.10: { nodename: meta, vm_disks: [{ path: /data, size: 1GiB }] }
    10.10.10.11: { nodename: old, vm_disks: [{ path: /data, size: 1GiB, persistent: true }] }
`;

let fake: FakeLab;
const run = (command: string) => fake.lab.run([...command.split(' '), '--json'], { env: fake.env });
const labFiles = () =>
  readdirSync(fake.lab.folder, { recursive: true, encoding: 'utf8' })
    .filter((path) => /^(outside|home\/(nodes|disks|keys))/u.test(path))
    .sort();

beforeAll(async () => {
  fake = await openFakeLab(manifest);
  for (const command of ['up --no-wait', 'stop --force', 'destroy old --yes']) {
    expect(await run(command)).toMatchObject({ exit: 0 });
  }
});
afterAll(() => fake.close());

test.each(
  sampleRows(4, [
    ['destroy', 'NODE'],
    ['destroy', 'nodes'],
    ['destroy', 'disks'],
    ['destroy', 'keys'],
    ['destroy', 'NODE/seed.img'],
    ['recreate meta', 'NODE'],
    ['purge', 'NODE'],
    ['purge', 'operations'],
    ['disk delete old /data', 'disks'],
  ]),
)('%s deletes nothing when %s is a symlink', async (command, relative) => {
  const { lab } = fake;
  const path = join(lab.home, relative.replace('NODE', lab.state().nodes['meta'].folder));
  const outside = join(lab.folder, 'outside');
  renameSync(path, outside);
  symlinkSync(outside, path);
  onTestFinished(() => {
    unlinkSync(path);
    renameSync(outside, path);
  });
  const before = labFiles();
  const refused = await run(`${command} --yes`);
  expect(JSON.parse(refused.stdout)).toMatchObject({ reason: 'foreign_file' });
  expect(labFiles()).toEqual(before);
  expect(lab.state().nodes['meta'].phase).toBe('committed');
});
