import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { withRealQemu } from '../../lab/with-real-qemu.ts';
import { openLab } from '../../lab/open-lab.ts';
import { installQemuWrapper } from '../../lab/qemu/wrapper.ts';
import { oneNode } from '../../lab/two-nodes.ts';

/** An invalid block size makes QEMU reject the device after it has connected to the share's server. */
const rejectHeadroom = ({ real }: { real: string }) => `#!/bin/bash
exec '${real}' "\${@/\\"requested-size\\":0/\\"block-size\\":3}"
`;

withRealQemu(() => {
  test('a node whose headroom QEMU rejects starts without it, and keeps its share', async () => {
    const manifest = oneNode.replace('vm_mem: 256MiB', 'vm_mem: 512MiB, vm_shares: [{ host: ./src, guest: /src }]');
    const lab = openLab({ manifest });
    try {
      mkdirSync(join(lab.folder, 'src'));
      writeFileSync(join(lab.folder, 'src', 'file'), 'shared');
      const { path } = installQemuWrapper(lab, 'bin', rejectHeadroom);
      const up = await lab.run(['up'], { env: { PATH: path }, timeoutMs: 280_000 });
      expect(up.exit, up.stderr).toBe(0);
      const vm = lab.state().nodes['meta']?.vm;
      expect(vm?.outputs).toMatchObject({ hotplugMemoryBytes: 0 });
      expect((await lab.run(['exec', 'meta', '--', 'cat', '/src/file'])).stdout).toBe('shared');
    } finally {
      await lab.close();
    }
  });
});
