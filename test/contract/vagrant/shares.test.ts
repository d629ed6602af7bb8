import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, expect, it, vi } from 'vitest';
import * as compose from '../../../src/lab/compose.ts';
import { temporaryDirectory } from '../../fakes/temporary-directory.ts';
import { convert, vagrantfile } from './convert.ts';

afterEach(() => {
  vi.restoreAllMocks();
  vi.unstubAllEnvs();
});

it.each([
  ['--shared-dir --translate-uid', 1000],
  ['--shared-dir', 'host'],
])('without user namespaces, a virtiofsd with the options %s gives the login user the uid %s', async (help, uid) => {
  const directory = temporaryDirectory('virtiofsd-');
  writeFileSync(join(directory, 'virtiofsd'), `#!/bin/sh\necho ${help}\n`, { mode: 0o755 });
  writeFileSync(join(directory, 'unshare'), '#!/bin/sh\nexit 1\n', { mode: 0o755 });
  vi.stubEnv('PATH', `${directory}:${process.env.PATH}`);
  vi.spyOn(process, 'getuid').mockReturnValue(1700);
  expect((await convert('')).vars.node_admin_uid).toBe(uid);
});

it.each([
  ['', 'host'],
  ['config.vm.synced_folder ".", "/vagrant", disabled: true', 1000],
])('without a usable virtiofsd, %j gives the login user the uid %s', async (body, uid) => {
  vi.spyOn(compose, 'probeShareServer').mockResolvedValue({ ok: false, failures: [] });
  const { vars, differences } = await convert(`config.vm.box = "ubuntu/jammy64"; ${body}`);
  expect([vars.node_admin_uid, differences]).toEqual([uid, []]);
});

it.each([
  ['rockylinux/9', [{ copy: './', to: '/vagrant' }], ['synced_folder /vagrant:0']],
  ['almalinux/9', [{ copy: './', to: '/vagrant' }], ['synced_folder /vagrant:0']],
  ['debian/bookworm64', [], []],
])('on macOS, /vagrant of %s is a copy only if the image lacks 9p', async (box, expected, expectedDifferences) => {
  vi.spyOn(process, 'platform', 'get').mockReturnValue('darwin');
  const { vars, steps, differences } = await convert('', { Vagrantfile: vagrantfile('', box) });
  expect([steps, differences]).toMatchObject([expected, expectedDifferences]);
  expect('vm_shares' in vars).toBe(expected.length === 0);
});
