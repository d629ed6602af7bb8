import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { withRealQemu } from '../../lab/with-real-qemu.ts';
import { expectFreshHeldFile, expectFreshReads } from '../../lab/shares/fresh-reads.ts';
import type { Lab } from '../../lab/open-lab.ts';
import type { Finished } from '../../lab/run-command.ts';
import { openSharingLab, perl } from '../../lab/shares/sharing-lab.ts';

const setupTimeoutMs = 15 * 60_000;
const openFileLimit = 2048;
const fileCount = 2500;

/** Writes through a shared, writable mapping, with amd64 system calls: mmap, read and msync. */
const mmapScript = `open F, "+<", "mapped" or die $!; my $at = syscall 9, 0, 4096, 3, 1, fileno F, 0;
die "mmap: $!" if $at == -1; syscall 0, 0, $at, 5; syscall(26, $at, 4096, 4) == 0 or die $!`;
/** Takes a flock lock and a POSIX write lock (F_SETLKW), both with blocking requests. */
const lockScript = `open F, ">", "locked" or die $!; flock F, 2 or die "flock: $!";
my $lock = pack "ssx4qqix4", 1, 0, 0, 0, 0; fcntl F, 7, $lock or die "fcntl: $!"`;

/** Without CAP_SYS_RESOURCE, even root's server cannot raise its limit. */
function runLimited(lab: Lab, ...command: string[]) {
  const dropCapability = lab.uid === 0 ? ['setpriv', '--bounding-set=-sys_resource'] : [];
  return lab.run(command, { under: ['prlimit', `--nofile=${openFileLimit}`, ...dropCapability] });
}

const inShare = (lab: Lab, words: readonly string[], stdin = '') =>
  lab.run(['exec', 'meta', '--', 'sh', '-c', 'cd /src && exec "$@"', 'sh', ...words], { stdin });

const walk = (lab: Lab) => inShare(lab, ['sh', '-c', 'find many -type f | wc -l; echo x >new']);

async function warningReasons(lab: Lab): Promise<readonly string[]> {
  const { nodes } = JSON.parse((await lab.run(['status', '--check', '--json'])).stdout);
  return nodes[0].warningDetails.map(({ reason }) => reason);
}

withRealQemu(() => {
  describe('a share with virtiofsd 1.13 and Linux 6.12', () => {
    let lab: Lab;
    let up: Finished;
    beforeAll(async () => {
      lab = await openSharingLab({ qemu10: true, ordinaryUser: true }, 'trixie', fileCount);
      up = await runLimited(lab, 'up');
      expect(up.exit, up.stderr).toBe(0);
    }, setupTimeoutMs);
    afterAll(() => lab.close());

    test('shows a host edit at the next open', () => expectFreshReads(lab, join(lab.folder, 'src'), '/src'));

    test('shows an edit of equal size and time to a program that holds the file open', () =>
      expectFreshHeldFile(lab, join(lab.folder, 'src'), '/src'));

    test('supports shared mmap', async () => {
      const mapped = await inShare(lab, [...perl, mmapScript], 'guest');
      expect(mapped.exit, mapped.stderr).toBe(0);
      expect(readFileSync(join(lab.folder, 'src', 'mapped'), 'utf8')).toBe('guest');
    });

    test('grants blocking locks, and they exclude other processes of the node', async () => {
      const locked = await inShare(lab, [...perl, `${lockScript}; open G, "<", "locked"; exit(flock(G, 6) ? 9 : 0)`]);
      expect(locked.exit, locked.stderr).toBe(0);
    });

    test('can hold more files than its server may open', async () => {
      expect(await walk(lab)).toMatchObject({ exit: 0, stdout: `${fileCount}\n`, stderr: '' });
      expect(await warningReasons(lab)).toEqual([]);
    });
  });
});
