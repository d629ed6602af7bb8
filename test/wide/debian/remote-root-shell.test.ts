/** @module-tag root */
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { debianSkipReason, prepareDebianImage } from '../../lab/images/debian-image.ts';
import { copyImages } from '../../lab/images/mini-image.ts';
import { remoteCli } from '../../lab/remote/remote-cli.ts';
import { openRemoteHosts } from '../../lab/remote/remote-hosts.ts';

const timeout = 30 * 60_000;
const manifest = `all:
  vars: { vm_image: local-debian, vm_cpu: 1, vm_mem: 512MiB, vm_disk: 8GiB, vm_disks: [] }
  hosts: { 10.10.10.10: { nodename: db } }
`;

test.skipIf(debianSkipReason !== null)('console --root works in a remote lab', { timeout }, async () => {
  const hosts = await openRemoteHosts();
  onTestFinished(() => hosts.close());
  const { check, output, inTerminal } = remoteCli(() => hosts);
  const cache = join(hosts.homes.server, '.cache', 'paddock');
  copyImages(prepareDebianImage(), cache, 'local-debian');
  execFileSync('chown', ['-R', '--reference', hosts.homes.server, cache]);
  hosts.write('paddock.yml', manifest);
  await check('up --remote server', { timeoutMs: timeout });

  const stdin = `${'# padding\n'.repeat(20_000)}id -u; head -c 200000 /dev/zero; exit 3`;
  expect(await output('console --root db', { stdin, exit: 3 })).toBe(`0\n${'\0'.repeat(200_000)}`);

  const terminal = inTerminal('stty rows 31 cols 97; paddock console --root db');
  await terminal.shows(/root@db\S+# /u, 120_000);
  terminal.type('stty size; exit 9\r');
  await terminal.shows(/31 97/u);
  expect(await terminal.ended).toBe(9);
});
