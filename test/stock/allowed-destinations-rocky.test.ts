/** @module-tag root */
import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { debianSkipReason } from '../lab/images/debian-image.ts';
import { withRealQemu } from '../lab/with-real-qemu.ts';
import { bootWithList } from './allowed-destinations.ts';

const spec =
  'Name: hello\nVersion: 1\nRelease: 1\nSummary: Test\nLicense: MIT\nBuildArch: noarch\n%description\n%files\n';

const indexPackage = `mkdir /tmp/index
python3 -c 'import urllib.request as r; r.urlretrieve("http://eu.cdn.test/noarch/hello-1-1.noarch.rpm", "/tmp/index/hello-1-1.noarch.rpm")'
createrepo_c /tmp/index >&2
tar -C /tmp/index -c repodata | base64`;

const install = `mkdir -p /etc/yum.repos.d
printf '[test]\\nname=test\\ngpgcheck=0\\nmirrorlist=http://files.example.test/mirrors\\n' >/etc/yum.repos.d/test.repo
dnf -y --releasever 1 install hello`;

withRealQemu(() => {
  describe.skipIf(debianSkipReason !== null)('a guest with NetworkManager and a list', { timeout: 90 * 60_000 }, () => {
    test('resolves names, and dnf gets past a refused mirror', async () => {
      const { lab, box, served, expectFiltered } = await bootWithList('rocky', ['dnf', 'createrepo-c']);
      writeFileSync(join(served, 'hello.spec'), spec);
      const directories = ['_topdir', '_rpmdir', '_dbpath'].flatMap((name) => ['--define', `${name} ${served}`]);
      execFileSync('rpmbuild', ['-bb', '--quiet', ...directories, 'hello.spec'], { cwd: served });
      execFileSync('tar', ['-C', join(served, 'noarch'), '-x'], {
        input: Buffer.from(await box(indexPackage), 'base64'),
      });
      writeFileSync(join(served, 'mirrors'), 'http://ftp.university.test/noarch/\nhttp://eu.cdn.test/noarch/\n');
      expect.soft(await box(install)).toMatch(/Installed:\s+hello-1-1/u);
      expect.soft(await lab.output('logs --source network')).toContain('ftp.university.test');

      await lab.check('restart');
      await expectFiltered();
    });
  });
});
