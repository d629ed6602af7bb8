import { expect } from 'vitest';

/** The boot of `restart` skips cloud-init, and a script that waits for it gets the result of the run before. */
export async function expectSkippedCloudInit(
  asRoot: (script: string) => Promise<string>,
  restart: () => Promise<unknown>,
) {
  const status = () =>
    asRoot('timeout 600 cloud-init status --wait >/dev/null || echo "exit $?"; cloud-init status || :');
  const before = await status();
  expect(before).toContain('status: done');
  await restart();
  expect(await asRoot('systemctl is-active cloud-init-local || :')).toBe('inactive');
  expect(await status()).toBe(before);
}
