import { readFileSync, writeFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { withRealQemu } from '../../lab/with-real-qemu.ts';
import { type Lab, openLab } from '../../lab/open-lab.ts';
import { oneNode } from '../../lab/two-nodes.ts';
import { until } from '../../lab/until.ts';

/** The timeout is over 30 seconds, so only a full run tests it. */
const isRelease = process.env['PADDOCK_TEST_RELEASE'] === '1';

withRealQemu(() => {
  if (!isRelease) {
    test.skip('the hung QEMU test needs a full run', () => undefined);
    return;
  }
  let lab: Lab;

  beforeAll(async () => {
    lab = openLab({ manifest: oneNode });
    const up = await lab.run(['up']);
    expect(up.exit, up.stderr).toBe(0);
  });

  afterAll(async () => {
    await lab.close();
  });

  test('up times out on a hung QEMU, and the suggested command recovers the node', async () => {
    const pid = lab.vms()[0]?.pid ?? 0;
    process.kill(pid, 'SIGSTOP');
    const refused = await lab.run(['up', '--json']);
    expect(refused.exit, refused.stderr).toBe(1);
    expect(refused.stderr).toContain('its monitor does not answer');
    expect(JSON.parse(refused.stdout)).toMatchObject({
      next: ['paddock stop --force meta', 'paddock up'],
      failures: [{ node: 'meta', reason: 'vm_hangs', next: ['paddock stop --force meta'] }],
    });
    expect(lab.vms()).toMatchObject([{ pid }]);
    for (const words of [['stop', '--force', 'meta'], ['up'], ['exec', 'meta', '--', 'true']]) {
      const ended = await lab.run(words);
      expect(ended.exit, ended.stderr).toBe(0);
    }
    expect(lab.vms().map((vm) => vm.pid)).not.toContain(pid);
  });

  /** Reloads the node, and blocks its QEMU early in the boot. */
  async function reloadWithPause(pauseMs: number) {
    const reload = lab.start('reload', { timeoutMs: 480_000 });
    await until('the boot to begin', () => reload.stderr().includes('waiting for ssh'), 180_000);
    const [{ pid }] = lab.vms();
    process.kill(pid, 'SIGSTOP');
    await sleep(pauseMs);
    process.kill(pid, 'SIGCONT');
    const { exit, stderr } = await reload.finished;
    expect(exit, stderr).toBe(0);
    return stderr;
  }

  test('a boot survives a QEMU that misses every short probe', async () => {
    expect(await reloadWithPause(42_000)).not.toContain('its monitor does not answer');
  });

  test('with vm_boot_timeout, a boot survives a QEMU that is blocked for 70 s', async () => {
    writeFileSync(
      lab.manifest,
      readFileSync(lab.manifest, 'utf8').replace('vm_image', 'vm_boot_timeout: 15m, vm_image'),
    );
    expect(await reloadWithPause(70_000)).toContain('its monitor does not answer');
  });
});
