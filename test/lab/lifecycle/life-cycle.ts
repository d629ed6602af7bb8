import { existsSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import type { Lab } from '../open-lab.ts';

/** Takes a lab with the 256 MiB, one-CPU node `meta` through up, resize, stop, start, recreate and purge. */
export async function expectLifeCycle(lab: Lab, afterUp: () => Promise<void>) {
  const guest = (script: string) => lab.guest('meta', script, { trim: true });

  await lab.check('up');
  expect(lab.vms().map(({ pid }) => statSync(`/proc/${pid}`).uid)).toEqual([lab.uid]);
  await afterUp();
  await guest('echo kept >marker');

  const manifest = readFileSync(lab.manifest, 'utf8');
  writeFileSync(lab.manifest, manifest.replace('vm_cpu: 1', 'vm_cpu: 2').replace('256MiB', '512MiB'));
  await lab.check('resize meta --yes');
  expect(await guest('nproc')).toBe('2');
  expect(Number(await guest("awk '/MemTotal/ { print $2 }' /proc/meminfo"))).toBeGreaterThan(400 * 1024);

  await lab.check('stop');
  expect(lab.vms()).toEqual([]);
  await lab.check('start');
  expect(await guest('cat marker')).toBe('kept');

  await lab.check('recreate meta --yes');
  expect(await guest('test -e marker || echo erased')).toBe('erased');
  await lab.check('plan --exit-code');

  await lab.check('purge --yes');
  expect(lab.vms()).toEqual([]);
  expect(existsSync(join(lab.home, 'nodes'))).toBe(false);
}
