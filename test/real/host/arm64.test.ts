import { rmSync } from 'node:fs';
import { expect, onTestFinished, test } from 'vitest';
import { withRealQemu } from '../../lab/with-real-qemu.ts';
import { lacksRoot } from '../../lab/lacks-root.ts';
import { expectLifeCycle } from '../../lab/lifecycle/life-cycle.ts';
import { openLab } from '../../lab/open-lab.ts';
import { oneNode } from '../../lab/two-nodes.ts';

const networkTools = `set -e
ping -6 -c 1 ::1 >/dev/null
sudo arping -c 1 -w 10 -I mgmt0 10.0.2.2 >/dev/null
uname -m >/tmp/machine
httpd -p 127.0.0.1:8080 -h /tmp
printf 'GET /machine HTTP/1.0\\r\\n\\r\\n' | nc 127.0.0.1 8080 | tail -n 1`;

withRealQemu(() => {
  if (lacksRoot('switch users')) return;

  test('an ordinary user builds mini for arm64 and runs a full life cycle', { timeout: 900_000 }, async () => {
    const lab = openLab({ manifest: oneNode.replace('vm_image', 'vm_arch: arm64, vm_image'), ordinaryUser: true });
    onTestFinished(() => lab.close());
    // With an empty cache, `up` has to build the image.
    rmSync(lab.cache, { recursive: true });
    await expectLifeCycle(lab.with({ timeoutMs: 480_000 }), async () => {
      const served = await lab.run(['exec', 'meta', '--', 'sh', '-c', networkTools]);
      expect(served.stdout.trim(), served.stderr).toBe('aarch64');
      const built = await lab.run(['image', 'build', 'mini', '--arch', 'arm64', '--json']);
      expect(JSON.parse(built.stdout).image).toMatchObject({ arch: 'arm64', boot: 'uefi' });
    });
  });
});
