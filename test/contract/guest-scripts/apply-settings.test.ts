// Runs the script against a directory that stands in for the root of a Rocky Linux guest. The programs that would
// change the system only log their arguments. Debian and the mini image have tests on real guests.
import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync, readdirSync, readlinkSync, rmSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { openRoot, readScripts } from './guest-root.ts';

const macs = { PRIVATE_MAC: '52:54:00:00:05:0a', MANAGEMENT_MAC: '52:54:00:00:04:0a' };
const absent = { HTTP_PROXY: '', HTTPS_PROXY: '', NO_PROXY: '', CA_CERTS: '', DNS: '', TIMEZONE: '', MTU: '' };
const certificate = '-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n';
const proxyUrl = 'http://me:p%40ss@10.0.2.2:3128';
const proxy = { HTTP_PROXY: proxyUrl, HTTPS_PROXY: proxyUrl, NO_PROXY: 'db,.corp.test,10.10.10.0/24' };
const everything = { ...proxy, CA_CERTS: certificate, DNS: '10.1.1.1 10.1.1.2', TIMEZONE: 'Asia/Tokyo', MTU: '9000' };
const dnfConfig = '[main]\ngpgcheck=1\nproxy=http://own.test\n[local]\nbaseurl=file:///repo\n';
const realPrograms = 'cat chmod cp grep head ln mkdir mv readlink rm sed stat touch'.split(' ');

function openGuest(shell: string) {
  const { root, write, read } = openRoot();
  const program = (name: string, body = '') => {
    write(`bin/${name}`, `#!/bin/sh\necho "${name} $*" >>${root}/calls\n${body}\n`);
  };
  const systemd = (version: number) => {
    program(
      'systemctl',
      `case $* in --version) echo 'systemd ${version} (x)' ;; *is-active\\ systemd-*) exit 3 ;; esac`,
    );
  };
  const files = {
    'etc/environment': 'EDITOR=vi\n',
    'etc/security/pam_env.conf': '',
    'etc/sudoers': `#includedir ${root}/etc/sudoers.d\n`,
    'etc/dnf/dnf.conf': dnfConfig,
    'etc/resolv.conf': 'search a.test b.test\nnameserver 10.0.2.3\n',
    'etc/udev/udev.conf': '',
    'run/systemd/system/unit': '',
    'sys/fs/selinux/enforce': '1',
    'usr/share/zoneinfo/Asia/Tokyo': 'TZif2',
    'usr/share/zoneinfo/Europe/Oslo': 'TZif2',
    'usr/share/zoneinfo/leapseconds': '# not a zone',
    // A bridge takes the address of its port.
    'sys/class/net/br0/address': `${macs.PRIVATE_MAC}\n`,
  };
  for (const [path, text] of Object.entries(files)) write(path, text);
  for (const [index, address] of [macs.MANAGEMENT_MAC, macs.PRIVATE_MAC].entries()) {
    for (const [name, text] of Object.entries({ address, device: '', mtu: 1500, ifindex: index + 2 })) {
      write(`sys/class/net/eth${index}/${name}`, `${text}\n`);
    }
  }
  symlinkSync('../usr/share/zoneinfo/UTC', join(root, 'etc/localtime'));
  systemd(252);
  program('ip', `echo "$5" >${root}/sys/class/net/$3/mtu`);
  for (const name of ['update-ca-trust', 'restorecon', 'sync']) program(name);
  for (const name of realPrograms) program(name, `PATH=/usr/bin:/bin exec ${name} "$@"`);
  const source = readScripts('apply-settings')
    .replace(':/usr/sbin:/sbin', '')
    .replaceAll(/(?<![\w/])\/(?:etc|lib|run|sys|usr|var)\//gu, (path) => root + path);
  write('script', source);

  const apply = (settings = {}) => {
    write('calls', '');
    const variables = Object.entries({ ...absent, ...macs, ...settings }).map(([name, value]) => [
      `PADDOCK_${name}`,
      value,
    ]);
    const env = { PATH: join(root, 'bin'), ...Object.fromEntries(variables) };
    // The name `sh` selects the POSIX mode of Bash.
    const { status, stdout, stderr } = spawnSync(shell, [join(root, 'script')], { argv0: 'sh', env, encoding: 'utf8' });
    return { status, output: stdout + stderr, calls: read('calls').replaceAll(root, '').split('\n') };
  };
  /** The path, mode, link target and checksum of each file in /etc and /sys. */
  const snapshot = () => {
    const list = `find etc sys ! -type d -printf '%p %m %l\\n' -type f -exec cksum {} + | sort`;
    return execFileSync('sh', ['-c', list], { cwd: root, encoding: 'utf8' });
  };
  return { root, write, read, program, systemd, apply, snapshot };
}

const succeeded = { status: 0, output: '' };
const systemChanges = (calls: string[]) => calls.filter((call) => /^(?:ip|update-ca|systemctl (?!-))/u.test(call));

describe.each(['/bin/bash', '/bin/dash'])('under %s', (shell) => {
  test('applies every setting, and relabels each file that it writes', () => {
    const guest = openGuest(shell);
    const { calls, ...result } = guest.apply(everything);
    expect(result).toEqual(succeeded);
    const written = {
      '/etc/environment': `\nhttps_proxy="${proxyUrl}"\n`,
      '/etc/sudoers.d/paddock-proxy': 'env_keep += "http_proxy https_proxy no_proxy',
      '/etc/dnf/dnf.conf': `own.test\n# paddock settings begin\nproxy=${proxyUrl}\n# paddock settings end\n[local]`,
      '/etc/systemd/system.conf.d/paddock-proxy.conf': `no_proxy="${proxy.NO_PROXY}"`,
      '/etc/pki/ca-trust/source/anchors/paddock.pem': certificate,
      '/etc/NetworkManager/conf.d/90-paddock-dns.conf':
        'searches=a.test,b.test\n[global-dns-domain-*]\nservers=10.1.1.1,10.1.1.2\n',
      '/etc/udev/rules.d/90-paddock-mtu.rules': `ATTR{address}=="${macs.PRIVATE_MAC}", ATTR{mtu}="9000"`,
      '/etc/localtime': 'TZif',
    };
    for (const [path, text] of Object.entries(written)) {
      expect(guest.read(path)).toContain(text);
      expect(calls).toContain(`restorecon ${path}`);
    }
    expect(systemChanges(calls)).toEqual([
      'systemctl daemon-reload',
      'update-ca-trust extract',
      'ip link set eth1 mtu 9000',
      'systemctl reload NetworkManager',
    ]);
    expect(calls.join('\n')).not.toContain('p%40ss');
  });

  test('gives the name servers to systemd-resolved if it runs beside NetworkManager, and takes them back', () => {
    const guest = openGuest(shell);
    const dropIn = 'etc/systemd/resolved.conf.d/paddock-dns.conf';
    guest.program('systemctl');
    expect(guest.apply({ DNS: '10.1.1.1 10.1.1.2' }).calls).toContain('systemctl restart systemd-resolved');
    expect(guest.read(dropIn)).toBe('[Resolve]\nDNS=\nDNS=10.1.1.1 10.1.1.2\nDomains=~.\n');
    expect(guest.apply().calls).toContain('systemctl restart systemd-resolved');
    expect(existsSync(join(guest.root, dropIn))).toBe(false);
  });

  test('repeats only the work of the setting that changed', () => {
    const guest = openGuest(shell);
    guest.apply(everything);
    expect(guest.apply(everything).calls.filter((call) => !/^(?:cat |head |$)/u.test(call))).toEqual([]);
    const { calls } = guest.apply({ ...everything, CA_CERTS: certificate + certificate });
    expect(systemChanges(calls)).toEqual(['update-ca-trust extract']);
  });

  test('restores the original files after several changes, and keeps later edits', () => {
    const guest = openGuest(shell);
    const original = guest.snapshot();
    guest.apply(everything);
    const changed = { ...everything, HTTP_PROXY: 'http://other.test', TIMEZONE: 'Europe/Oslo', MTU: '1400' };
    expect(guest.apply(changed)).toMatchObject(succeeded);
    expect(readlinkSync(join(guest.root, 'etc/localtime'))).toMatch(/Europe\/Oslo$/u);
    guest.write('etc/environment', `${guest.read('etc/environment')}PAGER=less\n`);
    expect(guest.apply()).toMatchObject(succeeded);
    expect(guest.read('etc/environment')).toBe('EDITOR=vi\nPAGER=less\n');
    guest.write('etc/environment', 'EDITOR=vi\n');
    expect(guest.snapshot()).toBe(original);
    expect(readdirSync(join(guest.root, 'var/lib/paddock/settings'))).toEqual([]);
  });

  test.each([
    [245, 'DHCPv4', ['networkctl reload', 'wait --interface eth0:routable --timeout 60', 'resolvectl flush-caches']],
    [
      237,
      'DHCP',
      [
        'systemctl restart systemd-networkd',
        'wait --interface eth0 --timeout 60',
        'systemctl restart systemd-resolved',
      ],
    ],
  ])('sets the name servers with the commands of systemd %i', (version, section, commands) => {
    const guest = openGuest(shell);
    guest.program('systemctl', `[ "$1" != --version ] || echo 'systemd ${version}'`);
    for (const name of ['networkctl', 'resolvectl']) guest.program(name);
    const wait = `#!/bin/sh\necho "wait $*" >>${guest.root}/calls\n`;
    guest.write('lib/systemd/systemd-networkd-wait-online', wait);
    guest.write('run/systemd/netif/links/2', 'NETWORK_FILE=/run/systemd/network/10-mgmt0.network\n');
    const { calls, ...result } = guest.apply({ DNS: '10.1.1.1' });
    expect(result).toEqual(succeeded);
    expect(calls.filter((call) => /^(?:networkctl|resolvectl|wait|systemctl restart) /u.test(call))).toEqual(commands);
    expect(guest.read('etc/systemd/network/10-mgmt0.network.d/paddock-dns.conf')).toContain(
      `DNS=10.1.1.1\n[${section}]\nUseDNS=no\n`,
    );
  });

  test('runs no program when nothing was ever set', () => {
    expect(openGuest(shell).apply({ NO_PROXY: 'db' })).toEqual({ ...succeeded, calls: [''] });
  });

  test('changes the management interface only while the MTU is below 1500', () => {
    const guest = openGuest(shell);
    const mtus = (MTU: string) => {
      guest.apply({ MTU });
      return ['eth0', 'eth1'].map((name) => Number(guest.read(`sys/class/net/${name}/mtu`)));
    };
    expect(['1400', '9000', ''].map(mtus)).toEqual([
      [1400, 1400],
      [1500, 9000],
      [1500, 1500],
    ]);
  });

  test.each(['socks5', 'SOCKS5', 'socks5h'])('gives apt a %s proxy as socks5h', (scheme) => {
    const guest = openGuest(shell);
    guest.write('etc/apt/apt.conf.d/other', '');
    const url = `${scheme}://proxy.test:1080`;
    expect(guest.apply({ HTTP_PROXY: url, HTTPS_PROXY: url })).toMatchObject(succeeded);
    expect(guest.read('etc/apt/apt.conf.d/90paddock-proxy')).toBe(
      'Acquire::http::Proxy "socks5h://proxy.test:1080";\nAcquire::https::Proxy "socks5h://proxy.test:1080";\n',
    );
    expect(guest.read('etc/environment')).toContain(`http_proxy="${url}"`);
  });

  test('percent-encodes the characters that a generated file would interpret', () => {
    const guest = openGuest(shell);
    guest.write('etc/apt/apt.conf.d/other', '');
    const password = `a"b'c$(d)\`e\`\\f#g;h i*`;
    expect(guest.apply({ HTTP_PROXY: `http://me:${password}@proxy.test`, NO_PROXY: '*,a"b,db' })).toMatchObject(
      succeeded,
    );
    const script = '. "$0"; printf %s "$http_proxy"';
    const url = execFileSync('sh', ['-c', script, join(guest.root, 'etc/environment')], { encoding: 'utf8' });
    expect(decodeURIComponent(new URL(url).password)).toBe(password);
    expect(guest.read('etc/apt/apt.conf.d/90paddock-proxy').split('\n')).toEqual([
      `Acquire::http::Proxy "${url}";`,
      'Acquire::http::Proxy::db "DIRECT";',
      'Acquire::https::Proxy::db "DIRECT";',
      '',
    ]);
  });

  test.each([
    [239, 'p%40ss'],
    [249, 'p%%40ss'],
  ])('writes a percent sign for systemd %i as %s', (version, password) => {
    const guest = openGuest(shell);
    guest.systemd(version);
    guest.apply(proxy);
    expect(guest.read('etc/systemd/system.conf.d/paddock-proxy.conf')).toContain(`me:${password}@`);
  });

  test.each([
    [{ TIMEZONE: 'Mars/Olympus' }, 'vm_timezone'],
    [{ TIMEZONE: 'Asia' }, 'vm_timezone'],
    [{ TIMEZONE: 'leapseconds' }, 'vm_timezone'],
    [{ TIMEZONE: '../zoneinfo/Asia/Tokyo' }, 'vm_timezone'],
    [{ HTTP_PROXY: 'http://a\nb' }, 'vm_proxy'],
    [{ DNS: '10.1.1.1\n[main]' }, 'vm_dns'],
    [{ PRIVATE_MAC: '52:54:00:00:00:00' }, '52:54:00:00:00:00'],
    [{ CA_CERTS: certificate }, 'vm_ca_certs'],
  ])('refuses %j in one line, before any change', (settings, subject) => {
    const guest = openGuest(shell);
    rmSync(join(guest.root, 'bin/update-ca-trust'));
    const original = guest.snapshot();
    const { status, output } = guest.apply({ ...everything, CA_CERTS: '', ...settings });
    expect([status, output.split('\n')]).toEqual([1, [expect.stringContaining(subject), '']]);
    expect(guest.snapshot()).toBe(original);
  });

  test.each([
    ['repeats', certificate],
    ['undoes', ''],
  ])('%s a change that failed', (_verb, certificates) => {
    const guest = openGuest(shell);
    guest.program('update-ca-trust', 'echo first; echo no space >&2; exit 1');
    expect(guest.apply({ CA_CERTS: certificate })).toMatchObject({
      status: 1,
      output: expect.stringMatching(/^vm_ca_certs .*no space\n$/u),
    });
    guest.program('update-ca-trust');
    expect(systemChanges(guest.apply({ CA_CERTS: certificates }).calls)).toEqual(['update-ca-trust extract']);
    expect(existsSync(join(guest.root, 'etc/pki/ca-trust/source/anchors/paddock.pem'))).toBe(certificates !== '');
  });

  test('keeps a file whose end marker was deleted', () => {
    const guest = openGuest(shell);
    guest.apply(proxy);
    const edited = guest.read('etc/environment').replace('# paddock settings end', 'PAGER=less');
    guest.write('etc/environment', edited);
    expect(guest.apply().status).toBe(1);
    expect(guest.read('etc/environment')).toBe(edited);
  });
});
