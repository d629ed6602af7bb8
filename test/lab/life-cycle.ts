import { existsSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import type { Lab } from './open-lab.ts';

/** Takes a lab with the 256 MiB, one-CPU node `meta` through up, resize, stop, start, recreate and purge. */
export async function expectLifeCycle(lab: Lab, afterUp: () => Promise<void>) {
  const run = async (...args: string[]) => {
    const result = await lab.run(args);
    expect(result.exit, `${args.join(' ')}: ${result.stderr}`).toBe(0);
    return result.stdout.trim();
  };
  const guest = (script: string) => run('exec', 'meta', '--', 'sh', '-c', script);

  await run('up');
  expect(lab.vms().map(({ pid }) => statSync(`/proc/${pid}`).uid)).toEqual([lab.uid]);
  await afterUp();
  await guest('echo kept >marker');

  const manifest = readFileSync(lab.manifest, 'utf8');
  writeFileSync(lab.manifest, manifest.replace('vm_cpu: 1', 'vm_cpu: 2').replace('256MiB', '512MiB'));
  await run('resize', 'meta', '--yes');
  expect(await guest('nproc')).toBe('2');
  expect(Number(await guest("awk '/MemTotal/ { print $2 }' /proc/meminfo"))).toBeGreaterThan(400 * 1024);

  await run('stop');
  expect(lab.vms()).toEqual([]);
  await run('start');
  expect(await guest('cat marker')).toBe('kept');

  await run('recreate', 'meta', '--yes');
  expect(await guest('test -e marker || echo erased')).toBe('erased');
  await run('plan', '--exit-code');

  await run('purge', '--yes');
  expect(lab.vms()).toEqual([]);
  expect(existsSync(join(lab.home, 'nodes'))).toBe(false);
}
