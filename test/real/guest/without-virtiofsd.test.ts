import { execFileSync } from 'node:child_process';
import { statSync, chmodSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { withRealQemu } from '../../lab/with-real-qemu.ts';
import { buildChangedMini, fullKernel } from '../../lab/images/build-changed-mini.ts';
import { expectFreshReads } from '../../lab/shares/fresh-reads.ts';
import { type Lab, openLab } from '../../lab/open-lab.ts';
import { oneNode } from '../../lab/two-nodes.ts';
import { needs } from '../../setup/needs.ts';

const isRoot = process.getuid?.() === 0;

const minute = 60_000;

/** A command prefix that hides virtiofsd in a mount namespace. */
const hiding = [
  ...['unshare', '--mount', '--propagation', 'private', 'sh', '-c'],
  'for each in /usr/lib/qemu/virtiofsd /usr/libexec/virtiofsd "$(command -v virtiofsd)"; do [ ! -x "$each" ] || mount --bind /dev/null "$each" || exit; done; exec "$@"',
  'sh',
];

withRealQemu(() => {
  if (!isRoot) {
    test('hiding virtiofsd needs root', needs('root', false), () => undefined);
    return;
  }
  let lab: Lab;
  const run = (words: readonly string[], env: { readonly [name: string]: string } = {}) =>
    lab.run(words, { under: hiding, timeoutMs: 5 * minute, env });
  const manifest = (image: string, read: string): string =>
    oneNode
      .replace('local-mini', image)
      .replace(
        'nodename: meta',
        `nodename: meta, vm_shares: [{ host: ${lab.folder}/read, guest: ${read} }, { host: ${lab.folder}/write, guest: "/mnt/w rite", readonly: false }]`,
      );

  beforeAll(() => {
    lab = openLab({ manifest: '' });
    for (const name of ['read', 'write']) mkdirSync(join(lab.folder, name));
    writeFileSync(join(lab.folder, 'read', 'hello'), 'from the host\n');
    chmodSync(join(lab.folder, 'write'), 0o777);
  });
  afterAll(() => lab.close());

  test('a kernel without 9p is refused with both reasons, and nothing is created', async () => {
    writeFileSync(lab.manifest, manifest('local-mini', '/mnt/read'));
    const refused = await run(['up', '--json']);
    expect(refused.exit, refused.stderr).toBe(3);
    expect(JSON.parse(refused.stdout)).toMatchObject({ reason: 'share_no_way', left: 'nothing' });
    expect(refused.stdout).toMatch(/the kernel of local-mini has no 9p, and virtiofs cannot be used \(.*virtiofsd/u);
    expect(lab.vms()).toEqual([]);
  });

  test('up fails while an imported image without 9p cannot mount its work directory', async () => {
    const sharing = oneNode
      .replace('local-mini', 'local-own')
      .replace('nodename: meta', 'nodename: meta, vm_shares: [{ host: src, guest: /src, workdir: true }]');
    const opened = openLab({ manifest: sharing });
    onTestFinished(() => opened.close());
    const cwd = join(opened.folder, 'src');
    mkdirSync(cwd);
    const own = opened.with({ env: { PADDOCK_CACHE: join(opened.folder, 'cache') } });
    const images = join(opened.cache, 'images');
    const { digest } = JSON.parse(readFileSync(join(images, 'local-mini.amd64.json'), 'utf8'));
    await own.check(['image', 'import', join(images, `${digest.replace(':', '-')}.qcow2`), '--name', 'own']);
    const failed = { exit: 4, json: { reason: 'share_not_mounted', next: ['paddock doctor'] } };
    expect(await own.runJson('up', { under: hiding })).toMatchObject(failed);
    expect(await own.runJson('up', { under: hiding })).toMatchObject(failed);
    await own.check('restart meta');
    await own.check('up');
    expect(await own.output('exec -- pwd', { cwd })).toBe('/src\n');
  });

  test(
    'an ordinary user writes through 9p with the uid of the host',
    async () => {
      const sharing = oneNode
        .replace('local-mini', 'local-whole')
        .replace('nodename: meta', 'nodename: meta, vm_shares: [{ host: src, guest: /src, readonly: false }]');
      const user = openLab({ manifest: sharing, ordinaryUser: true });
      onTestFinished(() => user.close());
      const env = await buildChangedMini(user, { name: 'whole', changes: fullKernel });
      mkdirSync(join(user.folder, 'src'), { mode: 0o755 });
      execFileSync('chown', ['-R', String(user.uid), join(user.folder, 'src')]);
      writeFileSync(join(user.folder, 'unshare'), '#!/bin/sh\nexit 1\n', { mode: 0o755 });
      const restricted = { under: ['env', `PATH=${user.folder}:/usr/bin:/bin`], timeoutMs: 5 * minute, env };
      expect((await user.json('plan', restricted)).notices).toContainEqual(
        expect.objectContaining({ reason: 'share_takes_host_uid' }),
      );
      const up = await user.run(['up'], restricted);
      expect(up.exit, up.stderr).toBe(0);
      const script = 'cd /src; echo "id -u" >a; mv a b; chmod +x b; ./b; grep -c " 9p " /proc/mounts';
      expect((await user.run(['exec', 'meta', '--', 'sh', '-ec', script])).stdout).toBe(`${user.uid}\n1\n`);
      expect(statSync(join(user.folder, 'src', 'b')).uid).toBe(user.uid);
    },
    10 * minute,
  );

  test(
    'shares fall back to 9p, show host edits, enforce read-only for root and survive a restart',
    async () => {
      const env = await buildChangedMini(lab, { name: 'whole', changes: fullKernel });
      writeFileSync(lab.manifest, manifest('local-whole', '/mnt/read'));
      const up = await run(['up', '--json'], env);
      expect(up.exit, up.stderr).toBe(0);
      await expectFreshReads(lab, join(lab.folder, 'write'), '/mnt/w rite');
      for (const words of [[], ['restart', '--json']]) {
        if (words.length > 0) expect((await run(words, env)).exit).toBe(0);
        const seen = await lab.run(['status', '--json'], { env });
        expect(JSON.parse(seen.stdout)).toMatchObject({ nodes: [{ warnings: [] }] });
        const inGuest = async (script: string) => (await lab.runGuest('meta', script)).stdout;
        expect(await inGuest('grep -c " 9p " /proc/mounts; cat /mnt/read/hello')).toBe('2\nfrom the host\n');
        expect(await inGuest('sudo mount -o remount,rw /mnt/read; sudo touch /mnt/read/x 2>&1')).toContain('Read-only');
        expect(await inGuest('echo from the guest >"/mnt/w rite/hello"; cat "/mnt/w rite/hello"')).toBe(
          'from the guest\n',
        );
        expect(readFileSync(join(lab.folder, 'write', 'hello'), 'utf8')).toBe('from the guest\n');
      }
    },
    10 * minute,
  );
});
