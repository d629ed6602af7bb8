import { cpSync, existsSync, mkdtempSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { withRealQemu } from '../../lab/with-real-qemu.ts';
import { copyMiniImages, prepareMiniImage } from '../../lab/images/mini-image.ts';
import { type Lab, openLab } from '../../lab/open-lab.ts';
import { oneNode } from '../../lab/two-nodes.ts';

interface Probed {
  readonly accelerator: string;
  readonly reason: string;
}

const askingKvm = oneNode.replace('vars: {', 'vars: { vm_accel: kvm,');

withRealQemu(() => {
  /** A separate cache has no earlier probe results. */
  const cache = mkdtempSync('/tmp/paddock-cache-');
  let lab: Lab;
  let probed: Probed;
  let firstUp: string;

  async function planned(): Promise<Probed | null> {
    const plan = await lab.run(['plan', '--json'], { timeoutMs: 10_000 });
    expect(plan.exit).toBe(0);
    const { accelerator } = JSON.parse(plan.stdout) as { readonly accelerator: { readonly probed: Probed | null } };
    return accelerator.probed;
  }

  beforeAll(async () => {
    copyMiniImages(prepareMiniImage(), cache);
    lab = openLab({ manifest: oneNode, cache });
    expect(await planned()).toBeNull();
    const plan = await lab.run(['plan']);
    expect(plan.stdout).toContain('not probed yet');
    const up = await lab.run(['up']);
    expect(up).toMatchObject({ exit: 0 });
    firstUp = up.stdout;
    const answer = await planned();
    if (answer === null) throw new Error('up did not probe the accelerator');
    probed = answer;
    process.stderr.write(`auto is ${probed.accelerator} on this host: ${probed.reason}\n`);
  });

  afterAll(async () => {
    await lab.close();
    rmSync(cache, { recursive: true, force: true });
  });

  test('up, status and plan report the probed accelerator and the reason', async () => {
    const ours = { accelerator: { name: probed.accelerator, reason: probed.reason } };
    expect(probed.reason).not.toBe('');
    for (const words of [['up'], ['status']]) {
      const json = await lab.run([...words, '--json']);
      expect(JSON.parse(json.stdout)).toMatchObject({ nodes: [ours] });
    }
    // `up` prints the accelerator when it starts a VM.
    for (const text of [firstUp, (await lab.run(['status'])).stdout])
      expect(text.replaceAll(/\n +/gu, ' ')).toContain(`${probed.accelerator} (${probed.reason})`);
    expect((await lab.run(['plan'])).stdout.replaceAll(/\n +/gu, ' ')).toContain(probed.reason);
  });

  test('explicit kvm is used if it works, or exits 3 without creating anything', async () => {
    const other = openLab({ manifest: askingKvm, cache: mkdtempSync(join(lab.folder, 'cache-')) });
    try {
      cpSync(join(cache, 'images'), join(other.cache, 'images'), { recursive: true });
      const up = await other.run(['up', '--json'], { timeoutMs: 120_000 });
      if (probed.accelerator === 'kvm') {
        expect(JSON.parse(up.stdout)).toMatchObject({ status: 'complete', nodes: [{ accelerator: { name: 'kvm' } }] });
        return;
      }
      expect(up.exit).toBe(3);
      const expected = { error: 'capability', reason: 'accelerator_unavailable', left: 'nothing', operationId: null };
      expect(JSON.parse(up.stdout)).toMatchObject(expected);
      expect(up.stdout).toContain(probed.reason);
      expect(existsSync(other.home)).toBe(false);
      expect(other.vms()).toEqual([]);
    } finally {
      await other.close();
    }
  });
});
