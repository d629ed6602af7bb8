/** @module-tag root */
import { readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { startMirror } from '../../fakes/image-mirror.ts';
import { bootSteps } from '../../lab/guest/boot-steps.ts';
import { type Lab, openLab } from '../../lab/open-lab.ts';
import { until } from '../../lab/until.ts';

const timeoutMs = 10 * 60_000;
let lab: Lab;

const statuses = ({ steps }) => Object.fromEntries(steps.map(({ name, status }) => [name, status]));
const allSteps = (status, others = {}) => ({
  ...Object.fromEntries(bootSteps.map((name) => [name, status])),
  ...others,
});
const leftovers = (cache = lab.cache) =>
  [cache, lab.folder, join(lab.folder, 'run')].flatMap((directory) =>
    readdirSync(directory, { recursive: directory.endsWith('/run') }).filter((name) =>
      /doctor-|^home$|^paddock\//u.test(name),
    ),
  );

async function doctor(image, env = {}, flags = []) {
  const result = await lab.run(['doctor', '--boot', image, ...flags, '--json'], {
    env: { TMPDIR: lab.folder, ...env },
    timeoutMs,
  });
  expect([lab.vms(), leftovers(env.PADDOCK_CACHE)]).toEqual([[], []]);
  return { ...result, report: JSON.parse(result.stdout) };
}

beforeAll(() => {
  lab = openLab({ manifest: '', ordinaryUser: true });
});
afterAll(() => lab.close());

test('an interrupt leaves nothing', async () => {
  const running = lab.start(['doctor', '--boot', 'local-mini', '--json'], { env: { TMPDIR: lab.folder } });
  await until('the VMs to start', () => lab.vms().length === 2);
  running.child.kill('SIGINT');
  const { exit, stdout, stderr } = await running.finished;
  expect([exit, lab.vms(), leftovers()]).toEqual([130, [], []]);
  expect(statuses(JSON.parse(stdout))).toEqual(
    allSteps('skipped', { host: 'passed', image: 'passed', purge: 'passed' }),
  );
  expect(JSON.parse(stdout).steps.flatMap(({ problems }) => problems)).toEqual([]);
  expect(stderr.split('next safe point').length).toBeLessThanOrEqual(2);
});

test('--timeout ends a boot that takes longer, and leaves nothing', async () => {
  const { exit, report } = await doctor('local-mini', {}, ['--timeout', '1s']);
  const expected = allSteps('skipped', { host: 'passed', image: 'passed', boot: 'failed', purge: 'passed' });
  expect([exit, statuses(report)]).toEqual([1, expected]);
  expect(report.steps[2].problems).toMatchObject([{ reason: 'boot_check_failed' }]);
});

async function killDuringBoot() {
  const killed = lab.start(['doctor', '--boot', 'local-mini'], { env: { TMPDIR: lab.folder } });
  await until('the VMs to start', () => lab.vms().length === 2);
  killed.child.kill('SIGKILL');
  await killed.finished;
}

test('a plain doctor removes the lab of a killed check', async () => {
  await killDuringBoot();
  expect(lab.vms()).toHaveLength(2);
  const { exit } = await lab.run(['doctor'], { env: { TMPDIR: lab.folder } });
  expect([exit, lab.vms(), leftovers()]).toEqual([0, [], []]);
});

test('a misspelled image is a usage error', async () => {
  const { exit, report } = await doctor('local-mnii');
  expect([exit, report.reason]).toEqual([2, 'image_unknown']);
});

test('without an image name, an invalid manifest is an error', async () => {
  const invalid = openLab({ manifest: 'all: { hosts: { 10.10.10.10: { vm_image: local-mini, vm_mem: lots } } }' });
  try {
    const { exit, stdout } = await invalid.run(['doctor', '--boot', '--json']);
    expect([exit, JSON.parse(stdout).message]).toEqual([2, expect.stringContaining('vm_mem')]);
  } finally {
    await invalid.close();
  }
});

test('a download that is no image fails at the image step, and the report hides the login of the mirror', async () => {
  const mirror = await startMirror();
  const file = join(lab.folder, 'garbage');
  writeFileSync(file, 'no disk'.repeat(1000));
  await mirror.publish('u24', { file });
  const env = { PADDOCK_MIRROR: mirror.url.replace('://', '://me:hunter2@') };
  const { exit, stdout, report } = await doctor('u24', env).finally(() => mirror.close());
  expect([exit, statuses(report)]).toEqual([
    1,
    allSteps('skipped', { host: 'passed', image: 'failed', purge: 'passed' }),
  ]);
  expect(report.steps[1].problems).toMatchObject([{ reason: 'image_refused' }]);
  expect(stdout).not.toContain('hunter2');
});

test('the report of a failed download hides the URL of the mirror', async () => {
  const mirror = await startMirror();
  const env = { PADDOCK_MIRROR: `${mirror.url.replace('://', '://me:hunter2@')}/token-1234/` };
  const { stdout, report } = await doctor('d13', env).finally(() => mirror.close());
  expect(report.steps[1].problems).toMatchObject([{ message: expect.stringContaining('PADDOCK_MIRROR/') }]);
  expect(stdout).not.toMatch(/hunter2|token-1234/u);
});
