import { expect, test } from 'vitest';
import { isOnWindowsDrive } from '../../../../src/host/system/linux.ts';
import { fileTree } from '../../../fakes/file-tree.ts';

const mounts = String.raw`/dev/sdc / ext4 rw,relatime 0 0
C:\134 /mnt/c 9p rw,noatime,aname=drvfs;path=C:\;uid=1000;gid=1000 0 0
/dev/sdd /mnt/c/disk ext4 rw 0 0
D:\134 /windows\040data virtiofs rw 0 0
E: /mnt/e drvfs rw 0 0
F: /mnt/f 9p rw 0 0
none /mnt/f tmpfs rw 0 0
`;

const procOf = (release: string) => fileTree({ 'sys/kernel/osrelease': `${release}\n`, 'self/mounts': mounts });

test.each([
  ['/mnt/c', true],
  ['/mnt/c/Users/me/lab', true],
  ['/windows data/lab', true],
  ['/mnt/e/lab', true],
  ['/home/me/.paddock', false],
  ['/mnt/cache', false],
  ['/mnt/c/disk/lab', false],
  ['/mnt/f/lab', false],
])('under WSL2, %s is on a Windows drive: %s', (path, expected) => {
  expect(isOnWindowsDrive(path, procOf('6.6.87.2-microsoft-standard-WSL2'))).toBe(expected);
});

test('a 9p mount of another host is no Windows drive', () => {
  expect(isOnWindowsDrive('/mnt/c', procOf('6.12.0-amd64'))).toBe(false);
});
