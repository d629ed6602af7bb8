import { expect, onTestFinished, test } from 'vitest';
import { openLab } from '../../lab/open-lab.ts';
import { withRealQemu } from '../../lab/with-real-qemu.ts';

const foreignArch = process.arch === 'arm64' ? 'amd64' : 'arm64';

withRealQemu(() => {
  test.each([
    ['auto', 1],
    ['tcg', 0],
  ])('with vm_accel: %s, up prints %i warnings about emulation', async (accel, count) => {
    // No host accelerates this node. None has its memory either, so the command ends after its checks.
    const vars = `vm_arch: ${foreignArch}, vm_accel: ${accel}, vm_image: local-mini, vm_mem: 1024GiB`;
    const manifest = `all: { vars: { ${vars} }, hosts: { 10.10.10.10: { nodename: meta } } }`;
    const lab = openLab({ manifest, showsHostWarnings: true });
    onTestFinished(() => lab.close());
    const { stdout, stderr } = await lab.run('up --json');
    expect(stdout).toContain('memory_short');
    expect(stderr.split('\n').filter((line) => /^warning: .*emulation/u.test(line))).toHaveLength(count);
  });
});
