/** @module-tag root */
// `paddock changes` with the BusyBox of the mini image, in a lab on a server.
import { expect, onTestFinished, test } from 'vitest';
import { changeLines } from '../../lab/guest/changes.ts';
import { rootShell } from '../../lab/commands.ts';
import { remoteCli } from '../../lab/remote/remote-cli.ts';
import { openRemoteHosts } from '../../lab/remote/remote-hosts.ts';

const manifest = `all:
  vars: { vm_image: local-mini, vm_cpu: 1, vm_mem: 256MiB, vm_disks: [{ path: /data, size: 64MiB, fs: ext4 }] }
  hosts: { a: { ansible_host: 10.10.10.10 } }
`;

const edits = String.raw`echo 'bob:x:7:7::/:/bin/sh' >>/etc/passwd; chmod 700 /tmp; cd /data; mv y w; mv z y; mv w z
touch -r same /tmp/time; echo b >same; touch -r /tmp/time same
ln -s "/it's//a|b" link; echo c >'back\slash'; touch 'two
lines' $(printf 'x\351 x\350')`;

test('it reports files and accounts, and names the sections that the guest lacks', async () => {
  const hosts = await openRemoteHosts();
  onTestFinished(() => hosts.close());
  const cli = remoteCli(() => hosts);
  hosts.write('paddock.yml', manifest);
  await cli.check('up --remote server', { timeoutMs: 600_000 });
  await cli.guest('a', 'cd /data; echo a >same; mkdir y z; echo y >y/f; echo z >z/f; touch y/f z/f', rootShell);
  await cli.check('snapshot save before');
  await cli.check('changes --save before');
  await cli.guest('a', edits, rootShell);
  const [node] = (await cli.json('changes --patch --exit-code', { exit: 10 })).nodes;
  expect(node.unread).toMatchObject([{ section: 'packages' }, { section: 'services' }]);
  expect(changeLines(node)).toEqual([
    'accounts added bob: UID 7, shell /bin/sh',
    'files added /data/back\\slash',
    "files added /data/link: link to /it's//a|b",
    'files modified /data/same: +1 -1',
    ...['two\nlines', 'x\ufffd', 'x\ufffd\ufffd'].map((name) => `files added /data/${name}: no patch available`),
    'files modified /data/y/f: +1 -1',
    'files modified /data/z/f: +1 -1',
    'files modified /tmp/: mode 1777 → 0700',
  ]);
  await cli.check('snapshot restore before --yes');
  await cli.check('changes --exit-code');
});
