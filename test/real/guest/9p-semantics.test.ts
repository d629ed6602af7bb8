/** @module-tag root */
import { appendFileSync, existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { createSharedDirectory, manifestWith9p, mountTable } from '../../lab/shares/9p-scenario.ts';
import { buildChangedMini, fullKernel } from '../../lab/images/build-changed-mini.ts';
import { rootShell } from '../../lab/commands.ts';
import { expectFreshReads } from '../../lab/shares/fresh-reads.ts';
import { type Lab, openLab } from '../../lab/open-lab.ts';
import { copyPerl, perl } from '../../lab/shares/sharing-lab.ts';
import { until } from '../../lab/until.ts';
import { withRealQemu } from '../../lab/with-real-qemu.ts';

const vars = { vm_image: 'local-whole', vm_mem: '256MiB', vm_disk: '1GiB' };

/**
 * Two processes open and map one file, as SQLite's WAL mode does. One writes to its mapping, and the other prints its
 * own. The amd64 system calls are mmap, read and write.
 */
const mmapScript = `sub mapped { open my $file, "+<", "mapped" or die $!; my $at = syscall 9, 0, 4096, 3, 1, fileno $file, 0;
  die "mmap: $!" if $at == -1; $at }
my $own = mapped; unless (fork) { syscall 0, 0, mapped, 5; exit } wait; syscall 1, 1, $own, 5`;

withRealQemu(() => {
  // Linux 6.4 has rewritten the cache modes of 9p, and added directio.
  describe.each([
    { kernel: '6.1', suite: 'bookworm' },
    { kernel: '6.12', suite: 'trixie' },
  ] as const)('a 9p share in Linux $kernel', { timeout: 20 * 60_000 }, ({ suite }) => {
    let lab: Lab;
    const path = (name: string) => join(lab.folder, 'src', name);
    const read = (name: string) => readFileSync(path(name), 'utf8');
    const waitFor = (name: string) => `until [ -e ${name} ]; do sleep 0.1; done`;

    async function expectSharedMmap(text: string) {
      writeFileSync(path('mapped'), '.....');
      const words = ['exec', 'meta', '--', 'sh', '-c', 'cd /src && exec "$@"', 'sh', ...perl, mmapScript];
      expect([await lab.output(words, { stdin: text }), read('mapped')]).toEqual([text, text]);
    }

    beforeAll(async () => {
      const base = openLab({ manifest: manifestWith9p(vars), ordinaryUser: true });
      const env = await buildChangedMini(base, { name: 'whole', changes: fullKernel, suite });
      lab = base.with({ env, timeoutMs: 300_000 });
      createSharedDirectory(lab);
      copyPerl(join(lab.folder, 'src'));
      await lab.check('up');
      await lab.guest('meta', 'touch /src/mapped');
    }, 15 * 60_000);
    afterAll(() => lab.close());

    test('supports shared, writable mmap', () => expectSharedMmap('guest'));

    test('shows a host edit at the next open', () => expectFreshReads(lab, join(lab.folder, 'src'), '/src'));

    test('shows a host edit of a file that a program holds open', async () => {
      writeFileSync(path('held'), 'first\n');
      const script = `cd /src; exec 3<held; grep . held; touch opened; ${waitFor('rewritten')}; grep . held; stat -c %s held`;
      const reading = lab.guest('meta', script);
      await until('the first read', () => existsSync(path('opened')));
      writeFileSync(path('held'), 'second and longer\n');
      writeFileSync(path('rewritten'), '');
      expect(await reading).toBe('first\nsecond and longer\n18\n');
    });

    /** The guest appends before and after the host. Returns what the host reads in between, and at the end. */
    async function appendInTurns(name: string, firstAppend: string) {
      const script = `cd /src; : >${name}; ${firstAppend}; touch ${name}.written
        ${waitFor(`${name}.appended`)}; echo three >>${name}`;
      const writing = lab.guest('meta', script);
      await until('the first write', () => existsSync(path(`${name}.written`)));
      const first = read(name);
      appendFileSync(path(name), 'two\n');
      writeFileSync(path(`${name}.appended`), '');
      await writing;
      return [first, read(name)];
    }

    test('keeps the appends of both sides', async () => {
      expect(await appendInTurns('closed', 'echo one >>closed')).toEqual(['one\n', 'one\ntwo\nthree\n']);
    });

    test('passes a write to the host while the file is open', async () => {
      const [first, last] = await appendInTurns('open', 'exec 3>>open; echo one >&3');
      expect(first).toBe('one\n');
      // With cache=mmap, recent kernels do not pass O_APPEND to the host, and overwrite its line.
      if (suite === 'bookworm') expect(last).toBe('one\ntwo\nthree\n');
    });

    test('keeps its options through a save, which mounts it again as the mount table shows it', async () => {
      const mounts = await mountTable(lab);
      for (const line of ['suspend', 'resume']) await lab.check(line);
      expect(await mountTable(lab)).toBe(mounts);
      await expectSharedMmap('saved');
    });

    test('has the same fstab entry in every kernel, and mounts from it', async () => {
      const script = 'umount /src; mount /src; grep -o "cache=[^ ]*" /etc/fstab';
      expect(await lab.guest('meta', script, rootShell)).toBe('cache=mmap,directio,nofail');
      await expectSharedMmap('fstab');
    });
  });
});
