import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { commands } from '../../../../src/cli/command-table.ts';
import { startMirror } from '../../../fakes/image-mirror.ts';
import { temporaryDirectory } from '../../../fakes/temporary-directory.ts';
import { withRealQemu } from '../../../lab/with-real-qemu.ts';
import { diskHashes, diskStats, type DiskStats } from '../../../lab/disks/disk-stats.ts';
import { inTerminal } from '../../../lab/in-terminal.ts';
import { copyMiniImages, prepareMiniImage } from '../../../lab/images/mini-image.ts';
import { type Lab, openLab } from '../../../lab/open-lab.ts';
import { expectSentinels, writeSentinels } from '../../../lab/disks/sentinels.ts';

const manifest = `all:
  vars: { vm_image: local-mini, vm_cpu: 1, vm_mem: 256MiB, vm_disk: 1GiB }
  hosts:
    10.10.10.10:
      nodename: meta
      vm_disks: [{ path: /data, size: 64MiB, persistent: true }, { path: /log, size: 64MiB }]
    10.10.10.11: { nodename: node-1, vm_disks: [{ path: /data, size: 64MiB }] }
`;
const meta = { node: 'meta', paths: ['/data', '/log'] };
const second = { node: 'node-1', paths: ['/data'] };

/** These may delete guest data. A restore replaces it with older data. */
const destructiveCommands = ['recreate', 'destroy', 'purge', 'disk restore', 'disk import', 'snapshot restore'];
const diskSnapshot = 'paddock-reset-20260101T120000Z';
/** These take a temporary snapshot of every node, which changes the metadata of a stopped disk's file. */
const copyingCommands = ['clone', 'export'];

withRealQemu(() => {
  // The image commands must not change the cache of other tests.
  const cache = temporaryDirectory('paddock-cache-');
  let mirror;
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
    copyMiniImages(prepareMiniImage(), cache);
    mirror = await startMirror();
    // `attach` and `forget` work only on labs in their usual directories.
    const env = { PADDOCK_HOME: undefined, PADDOCK_MIRROR: mirror.url };
    lab = openLab({ manifest, cache, homeName: '.paddock' }).with({ env, timeoutMs: 300_000 });
    writeFileSync(join(lab.folder, 'script.sh'), '#!/bin/sh\ntrue\n');
    writeFileSync(join(lab.folder, 'play.yml'), '[{ hosts: all, gather_facts: false, tasks: [raw: hostname] }]');
    await lab.check('up --lab default');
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
    await mirror.close();
  });

  const after = (prepare: () => unknown) => async (line: string) => {
    await prepare();
    await lab.check(line);
  };
  const refused = (reason: string) => async (line: string) =>
    expect((await lab.runJson(line)).json).toMatchObject({ reason });
  const addDiskSnapshot = () =>
    execFileSync('qemu-img', ['snapshot', '-c', diskSnapshot, join(lab.home, lab.state().nodes['meta'].disks[0].file)]);

  const interruptedAfter = (output: string, exit: number) => async (line: string) => {
    const running = lab.start(line);
    await expect.poll(() => running.stdout() + running.stderr(), { timeout: 60_000 }).toContain(output);
    running.child.kill('SIGINT');
    expect((await running.finished).exit).toBe(exit);
  };

  async function runConsole(line: string) {
    const terminal = inTerminal(lab, `paddock ${line}`);
    onTestFinished(terminal.close);
    await terminal.shows(/Ctrl-\]/u);
    terminal.type('\x1d');
    expect(await terminal.ended).toBe(0);
  }

  /** The lines run in order. A line without its own function must succeed. */
  const cases: [line: string, run?: (line: string) => Promise<unknown>][] = [
    ['init -f other.yml'],
    ['validate'],
    ['plan meta'],
    ['up meta'],
    ['resize meta', after(() => writeFileSync(lab.manifest, manifest.replace('vm_cpu: 1', 'vm_cpu: 2')))],
    ['resize --restart meta', after(() => writeFileSync(lab.manifest, manifest))],
    ['stop meta'],
    ['disk list'],
    ['disk export meta /data data.qcow2'],
    ['disk export meta / root.qcow2'],
    [`disk delete-snapshot meta /data ${diskSnapshot} --yes`, after(addDiskSnapshot)],
    ['disk delete meta /data --yes', refused('disk_attached')],
    ['start meta'],
    ['restart meta'],
    ['reload meta'],
    ['suspend meta'],
    ['resume meta'],
    ['unprotect meta'],
    ['snapshot save saved meta'],
    ['snapshot list'],
    ['snapshot delete saved --yes'],
    ['clone copy'],
    ['export lab.tar.gz'],
    ['import lab.tar.gz', refused('lab_not_empty')],
    ['import lab.tar.gz --lab imported --no-start'],
    ['ssh meta true'],
    ['exec meta true'],
    ['ansible 10.10.10.10 -m raw -a true'],
    ['ansible-playbook play.yml --limit 10.10.10.10'],
    ['console meta', runConsole],
    ['cp script.sh meta:'],
    ['port meta'],
    ['tunnel meta', refused('usage_error')],
    ['proxy meta --port 0', interruptedAfter('127.0.0.1:', 130)],
    ['provision meta --script script.sh'],
    ['ssh-config'],
    ['inventory'],
    ['hosts'],
    ['hosts install --dry-run'],
    ['hosts uninstall --dry-run'],
    ['status meta --check'],
    ['changes --save before meta'],
    ['changes --patch meta'],
    ['groups'],
    ['logs meta'],
    ['logs meta --source qemu'],
    ['history'],
    ['history show', async (line) => lab.check(`${line} ${(await lab.json('history')).operations[0].id}`)],
    ['recover --dry-run'],
    ['recover --yes'],
    ['network status'],
    ['network install --dry-run', refused('bridge_not_requested')],
    ['network uninstall --dry-run'],
    ['network connect --dry-run'],
    ['network disconnect --dry-run'],
    ['network capture meta -w meta.pcap', interruptedAfter('capturing', 0)],
    ['network partition meta'],
    ['network delay meta 1ms'],
    ['network heal meta'],
    ['fault disk meta / --iops 1000'],
    ['fault pause meta', async (line) => (await lab.check(line)) && lab.check('fault heal')],
    ['fault heal meta'],
    ['list'],
    ['attach default'],
    ['forget default', refused('lab_not_empty')],
    ['image list'],
    ['image info local-mini'],
    ['image build mini'],
    ['image pull u24', after(() => mirror.publish('u24', { file: join(lab.folder, 'root.qcow2') }))],
    ['image update'],
    ['update'],
    ['image import root.qcow2 --name imported'],
    ['image commit meta committed'],
    ['image rm local-committed'],
    ['image prune --dry-run'],
    ['image prune --all'],
    ['doctor'],
    ['setup --dry-run'],
    ['completion bash'],
    ['explain nodes_removed'],
    ['version'],
    ['stop --force meta'],
  ];

  test('every command has a case or is known to be destructive', () => {
    const names = commands.map(({ name }) => name);
    const untested = names.filter((name) => !cases.some(([line]) => `${line} `.startsWith(`${name} `)));
    expect(untested.sort()).toEqual(destructiveCommands.toSorted());
  });

  test.for(cases)('%s preserves all disks', async ([line, run = lab.check]) => {
    await run(line);
    if (copyingCommands.includes(line.split(' ')[0])) expectSameContents();
    expectUnharmed(line);
  });

  test('both nodes start with their sentinels intact', async () => {
    await lab.check('up');
    for (const each of [meta, second]) await expectSentinels(lab, each);
  });
});
