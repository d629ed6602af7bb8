import {
  existsSync,
  mkdtempSync,
  readFileSync,
  readdirSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { basename, join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { openFakeLab } from '../../crash/fake-lab.ts';
import { twoNodes } from '../../lab/two-nodes.ts';
import { releaseTest } from '../../setup/tiers.ts';

async function runningLab() {
  const { lab, env, close } = await openFakeLab(twoNodes.replace('local-mini', 'local-empty'));
  onTestFinished(close);
  const run = async (command: string) => {
    const result = await lab.run(command.split(' '), { env });
    expect(result.exit, result.stderr).toBe(0);
  };
  await run('up --no-wait');
  const cached = lab.state().nodes['meta'].image.path;
  return { lab, run, cached, own: join(lab.home, 'bases', basename(cached)) };
}

test('a base image is hard-linked into the lab and deleted with its last node', async () => {
  const { run, cached, own } = await runningLab();
  await run('destroy meta --yes');
  expect(statSync(own).ino).toBe(statSync(cached).ino);
  await run('destroy node-1 --yes');
  expect(statSync(cached).nlink).toBe(1);
});

releaseTest('destroying nodes together releases the image and the temporary file of an interrupted copy', async () => {
  const { lab, run, own } = await runningLab();
  writeFileSync(`${own}.${crypto.randomUUID()}`, 'partial');
  await run('destroy --yes');
  expect(readdirSync(lab.home)).not.toContain('bases');
  await run('purge --yes');
  expect(existsSync(lab.home)).toBe(false);
});

releaseTest('a damaged base image is replaced from the cache, following a symlink there', async () => {
  const { lab, run, cached, own } = await runningLab();
  await run('stop --force');
  rmSync(own);
  writeFileSync(own, 'damaged');
  const target = join(lab.folder, 'elsewhere.qcow2');
  renameSync(cached, target);
  symlinkSync(target, cached);
  await run('up --no-wait');
  const bytes = readFileSync(target);
  rmSync(target);
  expect(readFileSync(own)).toEqual(bytes);
});

releaseTest('an image on another file system is copied', async () => {
  const { run, cached, own } = await runningLab();
  const other = mkdtempSync('/dev/shm/paddock-test-');
  onTestFinished(() => rmSync(other, { recursive: true }));
  const bytes = readFileSync(cached);
  writeFileSync(join(other, 'image'), bytes);
  for (const file of [own, cached]) rmSync(file);
  symlinkSync(join(other, 'image'), cached);
  await run('stop --force');
  expect(statSync(own).nlink).toBe(1);
  expect(readFileSync(own)).toEqual(bytes);
});
