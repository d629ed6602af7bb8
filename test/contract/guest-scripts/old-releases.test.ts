// Runs the functions against a directory that stands in for a guest's root. test/stock/ boots a Debian 11.
import { execFile, execFileSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { describe, expect, it, onTestFinished } from 'vitest';
import { guestScripts } from '../../../src/core/guest/scripts.ts';
import { startMirror } from '../../fakes/image-mirror.ts';
import { openRoot, readScripts } from './guest-root.ts';
import { needs } from '../../setup/needs.ts';

function openGuest(files: Readonly<Record<string, string>>) {
  const { root, write, read, has } = openRoot(files);
  for (const name of ['systemctl', 'ifdown', 'useradd']) write(`bin/${name}`, `#!/bin/sh\necho "${name} $*"\n`);
  const functions = readScripts(...guestScripts['old-releases'])
    .replaceAll(/\/(?:etc|run|sys|var)\//gu, `${root}$&`)
    .replaceAll(' 0:0', ` ${process.getuid()}:${process.getgid()}`);
  const env = { PATH: `${root}/bin:${process.env['PATH']}` };
  return {
    root,
    write,
    read: (path: string) => read(path).replaceAll(root, ''),
    has,
    /** Returns the calls of the programs that would change the system. */
    run: (command: string) => execFileSync('sh', ['-uc', `${functions}\n${command}`], { env, encoding: 'utf8' }),
  };
}

describe.skipIf(process.platform !== 'linux')('the boot hook for old releases', () => {
  const interfaces = 'etc/network/interfaces.d/50-cloud-init';
  const rule = 'etc/udev/rules.d/75-cloud-ifupdown.rules';
  const repair = 'repair_ifupdown 52:54:00:00:00:01 52:54:00:00:00:02 10.10.10.10';

  it('matches the NICs by address once, and ends DHCP on the others', () => {
    const guest = openGuest({ [interfaces]: 'auto mgmt0\n', [rule]: '', 'run/network/interfaces.d/ens4': '' });
    expect(guest.run(repair)).toMatch(/restart networking.service\n$/u);
    expect(guest.read(interfaces)).toContain('auto mac/52:54:00:00:00:01/1=mgmt0\niface mgmt0 inet dhcp\n');
    expect([rule, 'run/network/interfaces.d/ens4'].filter(guest.has)).toEqual([]);
    expect(guest.run(repair)).toBe('');
  });

  it.each([
    ['no ifupdown', {}],
    ['the names of the kernel', { [interfaces]: 'auto ens3\n' }],
    ['a NIC named mgmt0', { [interfaces]: 'auto mgmt0\n', 'sys/class/net/mgmt0/address': '' }],
  ])('leaves the network of a guest with %s alone', (_, files) => {
    const guest = openGuest({ ...files, [rule]: '' });
    expect(guest.run(repair)).toBe('');
    expect(guest.has(rule)).toBe(true);
  });

  it.each([
    ['20.4.1', 'dba 88', true],
    ['22.1-14-g2e17a0d6', 'dba 88', true],
    ['22.2', 'dba 88', false],
    ['25.1.4', 'dba 88', false],
    ['20.4.1', "dba ''", false],
    ['20.4.1', 'old 88', false],
  ])('with cloud-init %s, creates the user `%s`: %s', (version, user, isCreated) => {
    const log = ['19.4', version].map((each) => `util.py[DEBUG]: Cloud-init v. ${each} running 'init' at noon\n`);
    const guest = openGuest({ 'etc/passwd': 'old:x:1000:1000:::\n', 'var/log/cloud-init.log': log.join('') });
    expect(guest.run(`create_user_with_uid ${user}`)).toBe(
      isCreated ? 'useradd -u 88 -g dba -m -s /bin/bash dba\n' : '',
    );
  });

  const sources = 'etc/apt/sources.list';
  const bullseye = { 'etc/os-release': 'VERSION_CODENAME=bullseye\n' };

  it("changes only the sources on Debian's own servers, and only on Debian 11", () => {
    const kept =
      '# a comment\n\ndeb http://mirror.test/debian bullseye main\ndeb http://deb.debian.org/debian sid main\n';
    const original = `${kept}deb-src https://security.debian.org/debian-security/ bullseye-security main contrib\n`;
    const guest = openGuest({ ...bullseye, [sources]: original });
    guest.run('add_archive_fallback; add_archive_fallback');
    expect(guest.read(sources)).toBe(
      `${kept}deb-src [check-valid-until=no] mirror+file:/etc/apt/mirrors/debian-security.list bullseye-security main contrib\n`,
    );
    const newer = openGuest({ 'etc/os-release': 'VERSION_CODENAME=bookworm\n', [sources]: original });
    newer.run('add_archive_fallback');
    expect(newer.read(sources)).toBe(original);
  });

  it(
    'lets apt use the archive only for a suite that has moved',
    needs('apt', existsSync('/usr/bin/apt-get')),
    async () => {
      const proxy = await startMirror();
      onTestFinished(() => proxy.close());
      const suites = { bullseye: 'deb.debian.org', 'bullseye-backports': 'archive.debian.org' };
      const lines = Object.keys(suites).map((suite) => `deb http://deb.debian.org/debian ${suite} main\n`);
      const guest = openGuest({ ...bullseye, [sources]: lines.join(''), 'var/lib/apt/lists/partial/empty': '' });
      guest.write('etc/apt/apt.conf.d/empty', '');
      guest.run('add_archive_fallback');
      for (const [suite, host] of Object.entries(suites)) {
        const dists = `http://${host}/debian/dists/${suite}`;
        const expiry = suite === 'bullseye' ? '' : 'Valid-Until: Sat, 08 Jan 2022 00:00:00 UTC\n';
        proxy.files.set(`${dists}/Release`, `Suite: ${suite}\nDate: Sat, 01 Jan 2022 00:00:00 UTC\n${expiry}`);
        proxy.files.set(
          `${dists}/main/binary-amd64/Packages`,
          `Package: from-${host}\nVersion: 1\nArchitecture: all\n`,
        );
      }
      // The mirror is apt's proxy, so no request leaves this host. Its suites are unsigned.
      guest.write(
        'apt.conf',
        `Dir "${guest.root}/"; Dir::State::status "/dev/null"; Dir::Cache ""; APT::Sandbox::User "root";
      APT::Architecture "amd64"; APT::Architectures "amd64"; Acquire::AllowInsecureRepositories "true";
      Acquire::http::Proxy "${proxy.url}";`,
      );
      const env = { PATH: process.env['PATH'], APT_CONFIG: join(guest.root, 'apt.conf') };
      await promisify(execFile)('apt-get', ['update'], { env });
      const names = execFileSync('apt-cache', ['pkgnames'], { env, encoding: 'utf8' });
      expect(names.trim().split('\n').sort()).toEqual(['from-archive.debian.org', 'from-deb.debian.org']);
      const packageRequests = proxy.requests.filter(({ path }) =>
        path.endsWith('/bullseye/main/binary-amd64/Packages'),
      );
      expect(packageRequests.map(({ host }) => host)).toEqual(['deb.debian.org']);
    },
  );
});
