import { mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { withRealQemu } from '../../../lab/with-real-qemu.ts';
import { openLab } from '../../../lab/open-lab.ts';
import { installSelectiveQemu } from '../../../lab/qemu/selective-qemu.ts';
import { oneNode } from '../../../lab/two-nodes.ts';

withRealQemu(() => {
  test('the old VM runs again with its share if the replacement QEMU fails to start', async () => {
    const shares = 'vm_shares: [{ host: src, guest: /src, readonly: false }]';
    const lab = openLab({ manifest: oneNode.replace('nodename: meta', `nodename: meta, ${shares}`) });
    onTestFinished(() => lab.close());
    mkdirSync(join(lab.folder, 'src'));
    const up = await lab.run(['up']);
    expect(up.exit, up.stderr).toBe(0);
    const old = lab.vms().map(({ uuid }) => uuid);

    const env = { PATH: installSelectiveQemu(lab, old).path };
    const ended = await lab.run(['recreate', 'meta', '--yes', '--json'], { env, timeoutMs: 300_000 });
    expect(JSON.parse(ended.stdout)).toMatchObject({ reason: 'qemu_exited' });
    expect(lab.vms().map(({ uuid }) => uuid)).toEqual(old);
    await lab.run(['exec', 'meta', '--', 'sh', '-c', 'echo back >/src/file']);
    expect(readFileSync(join(lab.folder, 'src', 'file'), 'utf8')).toBe('back\n');
    expect(JSON.parse((await lab.run(['status', '--json'])).stdout)).toMatchObject({ nodes: [{ warnings: [] }] });
  });
});
