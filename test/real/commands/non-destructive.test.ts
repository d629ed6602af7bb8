import * as fc from 'fast-check';
import { execFileSync } from 'node:child_process';
import { rmSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { createManifestModel, editedTexts, renderManifestModel } from '../../contract/engine/arbitrary-edits.ts';
import { withRealQemu } from '../../lab/with-real-qemu.ts';
import { diskHashes, diskStats, type DiskStats } from '../../lab/disks/disk-stats.ts';
import { nonDestructiveCommands } from '../../lab/non-destructive-commands.ts';
import { type Lab, openLab } from '../../lab/open-lab.ts';
import { expectSentinels, writeSentinels } from '../../lab/disks/sentinels.ts';

const first = createManifestModel(
  [
    {
      octet: 10,
      name: 'meta',
      vars: { vm_disks: '[{ path: /data, size: 64MiB, persistent: true }, { path: /log, size: 64MiB }]' },
    },
    { octet: 11, name: 'node-1', vars: { vm_disks: '[{ path: /data, size: 64MiB }]' } },
  ],
  'vm_image: local-mini, vm_cpu: 1, vm_mem: 256MiB, vm_disk: 1GiB',
);
const manifest = renderManifestModel(first) ?? '';
const meta = { node: 'meta', paths: ['/data', '/log'] };
const second = { node: 'node-1', paths: ['/data'] };

/** These take a temporary snapshot of every node, which changes the metadata of a stopped disk's file. */
const copyingCommands = ['clone', 'export'];

interface PlanAnswer {
  readonly nodes: readonly { readonly name: string; readonly outcome: string }[];
}

withRealQemu(() => {
  let lab: Lab;
  let uuids: Readonly<Record<string, string | undefined>>;
  let disks: ReadonlyMap<string, DiskStats>;
  let stopped: ReadonlyMap<string, string>;

  const uuidsNow = () => Object.fromEntries(Object.values(lab.state().nodes).map(({ name, uuid }) => [name, uuid]));

  /** Asserts that no disk was deleted, replaced or shrunk, and that instances and stopped disks are unchanged. */
  function expectUnharmed(line: string): void {
    const now = diskStats(lab);
    expect([...now.keys()], line).toEqual([...disks.keys()]);
    for (const [name, before] of disks) {
      const after = now.get(name);
      expect(after, line).toMatchObject({ inode: before.inode, virtualSizeBytes: before.virtualSizeBytes });
      expect(after?.fileBytes, line).toBeGreaterThanOrEqual(before.fileBytes);
    }
    expect(uuidsNow(), line).toEqual(uuids);
    expect(diskHashes(lab, 'node-1'), line).toEqual(stopped);
  }

  const original = (disk: string): string => join(lab.folder, `original-${basename(disk)}`);

  /** Asserts that the stopped node's guest would read the same data, and then accepts the changed files. */
  function expectSameContents(): void {
    for (const disk of stopped.keys()) {
      const output = execFileSync('qemu-img', ['compare', original(disk), join(lab.home, disk)], { encoding: 'utf8' });
      expect(output).toContain('Images are identical');
    }
    stopped = diskHashes(lab, 'node-1');
  }

  beforeAll(async () => {
    lab = openLab({ manifest });
    const up = await lab.run(['up']);
    expect(up.exit, up.stderr).toBe(0);
    for (const each of [meta, second]) await writeSentinels(lab, each);
    expect((await lab.run(['stop', 'node-1'])).exit).toBe(0);
    uuids = uuidsNow();
    disks = diskStats(lab);
    // Two root disks, three data disks and the lab's link to the base image.
    expect(disks.size).toBe(6);
    stopped = diskHashes(lab, 'node-1');
    for (const disk of stopped.keys())
      execFileSync('qemu-img', ['convert', '-O', 'qcow2', join(lab.home, disk), original(disk)]);
  });

  afterAll(async () => {
    await lab.close();
  });

  test.each(nonDestructiveCommands().map((words) => ({ line: words.join(' '), words })))(
    '$line preserves all disks',
    async ({ line, words }) => {
      const ended = await lab.run(words, { timeoutMs: 300_000 });
      expect(ended.signal, ended.stderr).toBeNull();
      if (copyingCommands.includes(words[0])) expectSameContents();
      expectUnharmed(line);
    },
  );

  test('every sentinel on the target node is still intact', async () => {
    expect((await lab.run(['up', 'meta'])).exit).toBe(0);
    await expectSentinels(lab, meta);
  });

  describe('ten sequences of manifest edits', () => {
    const runs = fc.sample(editedTexts(first), { seed: 20_261_130, numRuns: 10 });

    test.each(runs.map((texts, number) => ({ number, texts })))(
      'sequence $number deletes nothing',
      async ({ texts }) => {
        const expectRefused = async (line: string): Promise<void> => {
          expect([2, 4], line).toContain((await lab.run(line.split(' '))).exit);
        };
        for (const text of texts) {
          if (text === null) rmSync(lab.manifest, { force: true });
          else writeFileSync(lab.manifest, text);
          const plan = await lab.run(['plan', '--json']);
          const { nodes = [] } = (plan.exit === 0 ? JSON.parse(plan.stdout) : {}) as Partial<PlanAnswer>;
          // Do not create new nodes, because the host has no capacity for more guests.
          const isRefused = plan.exit !== 0 || nodes.some(({ outcome }) => outcome === 'missing');
          for (const line of isRefused ? ['up', 'recreate --yes', 'reload'] : []) await expectRefused(line);
          if (nodes.some(({ name, outcome }) => name === 'meta' && outcome === 'unchanged')) {
            await lab.run(['up', 'meta', '--no-wait']);
          }
          expectUnharmed(text ?? 'no manifest');
        }
      },
    );
  });

  test('the stopped node starts with its sentinels intact, and the original manifest brings the lab up', async () => {
    writeFileSync(lab.manifest, manifest);
    const up = await lab.run(['up']);
    expect(up.exit, up.stderr).toBe(0);
    for (const each of [meta, second]) await expectSentinels(lab, each);
  });
});
