import { expect } from 'vitest';

/** cloud-init has not run in this boot, and a script that waits for it continues. */
export async function expectSkippedCloudInit(asRoot: (script: string) => Promise<string>) {
  expect(await asRoot('systemctl is-active cloud-init-local || :')).toBe('inactive');
  expect(await asRoot('timeout 300 cloud-init status --wait')).toContain('status: done');
}
