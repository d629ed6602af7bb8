// The settings of a machine either keep their effect, or the conversion reports a difference.
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { convert, evaluate, vagrantfile } from './convert.ts';

const define = (name: string, ...lines: string[]) => `config.vm.define("${name}") { |m| ${lines.join('; ')} }`;
const network = (options: string) => `m.vm.network "private_network", ${options}`;
const withBox = (box: string, body: string, files = {}) =>
  convert('', { Vagrantfile: vagrantfile(body, box), ...files });

/** The output of a step for a node, with a `hostnamectl` that prints its arguments and without the final redirection. */
function dryRun(run: string, node = ''): string {
  const script = `hostnamectl() { echo "$@"; }\n${run.replace(/ >>\/etc\/hosts$/u, '')}`;
  return execFileSync('sh', ['-ec', script], { env: { PADDOCK_NODE: node }, encoding: 'utf8' });
}

describe('host names', () => {
  test.each(['rockylinux/9', 'almalinux/9', 'bento/centos-stream-9', 'bento/fedora-latest'])(
    'a step gives %s its full name before the first script',
    async (box) => {
      const body = 'config.vm.hostname = "ipa.lab.test"\nconfig.vm.provision "shell", inline: "hostname"';
      const { steps, differences } = await withBox(box, body);
      expect([steps, differences]).toMatchObject([[{ sudo: true }, { run: 'hostname' }], []]);
      expect(dryRun(steps[0].run, 'ipa')).toBe('set-hostname ipa.lab.test\n');
    },
  );

  test('one step serves the machines of a domain, and Debian keeps the short name', async () => {
    const body = ['a', 'b'].map((name) => define(name, `m.vm.hostname = "${name}.lab.test"`)).join('\n');
    expect((await withBox('rockylinux/9', body)).steps).toHaveLength(1);
    expect((await convert(body)).steps).toEqual([]);
  });
});

describe('capitals in a host name', () => {
  const body = (script: string) => `config.vm.hostname = "WebOne2"\nconfig.vm.provision "shell", inline: "${script}"`;

  test('are a note if no script has them', async () => {
    const { hosts, steps, notes, differences } = await convert(body('ping webone2'));
    expect([hosts.default.nodename, steps.length, differences]).toEqual(['webone2', 1, []]);
    expect(notes).toContain('vm.hostname WebOne2:3');
  });

  test.each(['test $(hostname) = WebOne2', 'hostname | grep ^WebOne'])('are kept for %s', async (script) => {
    const { steps, differences } = await convert(body(script));
    expect([dryRun(steps[0].run), differences]).toEqual(['set-hostname WebOne2\n', []]);
  });
});

test.each([
  ['ubuntu/focal64', 'u20'],
  ['ubuntu/bionic64', 'u18'],
  ['debian/bullseye64', 'd11'],
])('%s becomes %s, with a note that it is out of support', async (box, image) => {
  const { vars, notes, differences } = await withBox(box, '');
  expect([vars.vm_image, differences]).toEqual([image, []]);
  expect(notes).toContain(`vm.box ${box}:2`);
});

test.each([
  ['geerlingguy/rockylinux9', 'msg', 'enp0s8'],
  ['bento/rockylinux-9', 'msg', 'enp0s8'],
  ['bento/rockylinux-9', '"{{ ansible_eth1.ipv4.address }}"', 'eth1'],
  ['bento/debian-12', 'msg', 'eth1'],
  ['bento/debian-12', 'enp0s8', 'enp0s8'],
])('the interface of %s, with a role that has %s, is %s', async (box, text, name) => {
  const files = {
    'site.yml': '- { hosts: all, roles: [net] }',
    'roles/net/tasks/main.yml': `- debug: { msg: ${text} }`,
  };
  const body = [
    define('a', network('ip: "192.168.56.5"')),
    define('b', network('ip: "192.168.56.6"'), 'm.vm.provision "ansible", playbook: "site.yml", limit: "all"'),
  ];
  const { vars, differences } = await withBox(box, body.join('\n'), files);
  expect([vars.vm_interface, differences]).toEqual([name, []]);
});

test.each([
  ['192.168.57.6', ['private_network 192.168.57.6:4']],
  ['192.168.56.6', []],
])('a script that dials %s from the inventory network has the differences %j', async (address, expected) => {
  const body = [
    define('a', network('ip: "192.168.56.5"'), `m.vm.provision "shell", inline: "curl ${address}"`),
    define('b', network('ip: "192.168.56.6"'), network('ip: "192.168.57.6"')),
  ];
  expect((await convert(body.join('\n'))).differences).toEqual(expected);
});

test.each([
  ['Include /etc/ssh/sshd_config.d/*.conf\n', 'sshd_config.d/00-lab-passwords.conf'],
  ['PasswordAuthentication no\n', 'sshd_config'],
])('with the sshd_config %j, the password step writes to %s', async (sshd_config, name) => {
  const { steps, root } = await convert('config.vm.provision "shell", inline: "sshpass -p vagrant ssh b"', {
    sshd_config,
  });
  const run = steps[0].run.replace('file=/etc/ssh/', 'file=').replaceAll(/chpasswd|systemctl/gu, 'true');
  execFileSync('sh', ['-ec', run], { cwd: root });
  expect(readFileSync(join(root, name), 'utf8')).toMatch(/PasswordAuthentication yes\nMatch all\n$/u);
  expect(readFileSync(join(root, 'sshd_config'), 'utf8')).toContain(sshd_config);
});

describe('aliases', () => {
  test.each([
    'config.hostmanager.aliases = ["pg.shop.test", "db.shop.test"]',
    'config.hostmanager.aliases = "PG.shop.test db.shop.test default"',
    'config.hostmanager.aliases << "pg.shop.test"; config.hostmanager.aliases += ["db.shop.test"]',
    'config.hostsupdater.aliases = %w[pg.shop.test db.shop.test]',
    'config.vm.provision(:hosts) { |h| %w[pg db].each { |n| h.add_host "192.168.56.5", ["#{n}.shop.test"] } }',
  ])('%s becomes vm_alias', async (line) => {
    const { vars, steps, differences } = await convert(
      `config.vm.network "private_network", ip: "192.168.56.5"\n${line}`,
    );
    expect([vars.vm_alias, steps, differences]).toEqual([['pg.shop.test', 'db.shop.test'], [], []]);
  });

  test('a name for another address reaches the host and the guests', async () => {
    const body = `config.vm.provision(:hosts) { |h| h.add_host "192.168.56.99", ["vip.shop.test"]; h.add_host "fd00::1", ["it's"] }`;
    const { vars, steps, differences } = await convert([body, define('a'), define('b')].join('\n'));
    expect([vars.vm_hosts, differences]).toEqual([[{ address: '192.168.56.99', names: ['vip.shop.test'] }], []]);
    expect(steps.map(({ run }) => dryRun(run))).toEqual(["192.168.56.99 vip.shop.test\nfd00::1 it's\n"]);
  });

  test('an alias of several machines stays with the first', async () => {
    const { hosts, differences } = await convert(
      ['config.hostmanager.aliases = ["www"]', define('a'), define('b')].join('\n'),
    );
    expect([hosts.a.vm_alias, hosts.b.vm_alias, differences]).toEqual([
      ['www'],
      undefined,
      ['hostmanager.aliases www:3'],
    ]);
  });
});

test.each([
  ['config.vm.synced_folder ENV["CACHE"], "/srv/cache"', 'synced_folder /srv/cache'],
  ['config.vm.synced_folder "#{ENV["CACHE"]}", "/srv/cache"', 'synced_folder /srv/cache'],
  [
    [define('b', network('ip: "192.168.56.5"')), define('a', network('ip: "192.168.57.5"'))].join(';'),
    'private_network',
  ],
  [define('a', network('ip: "172.42.0.5"')), 'private_network'],
  [define('a', network('ip: "192.168.56.5", netmask: "255.255.0.0"')), 'private_network'],
  [define('a', network('ip: "172.42.0.5", virtualbox__intnet: true')), 'private_network'],
  ['config.vm.network "forwarded_port", guest: 80, host: 80', 'forwarded_port 80'],
  ['config.hostsupdater.aliases = ["*.shop.test"]', 'hostsupdater.aliases *.shop.test'],
  ['config.landrush.host "vip.shop.test", "192.168.56.99"', 'landrush.host'],
])('%s differs', async (body, setting) => {
  const { differences, text } = await convert(body);
  expect(differences).toEqual([`${setting}:3`]);
  expect(text).not.toContain('guest: /srv/cache');
});

test('the SSH forward keeps its port, and a note says how to log in', async () => {
  const { vars, findings, differences } = await convert(
    'config.ssh.insert_key = false\nconfig.vm.network "forwarded_port", guest: 22, host: 2201, id: "ssh"',
  );
  expect([vars.vm_ports, differences]).toEqual([['2201:22'], []]);
  expect(findings.find(({ setting }) => setting === 'ssh.insert_key').message).toContain('paddock-inventory');
});

test.each([
  ['10GB', undefined],
  ['100GB', '100GiB'],
])('a primary disk of %s never shrinks the default', async (size, expected) => {
  expect((await convert(`config.vm.disk :disk, size: "${size}", primary: true`)).vars.vm_disk).toBe(expected);
});

test.each([
  ['rockylinux/9', '1GiB'],
  ['debian/bookworm64', '512MiB'],
])('512 MiB for %s become %s', async (box, expected) => {
  const { vars, differences } = await withBox(box, 'config.vm.provider(:virtualbox) { |vb| vb.memory = 512 }');
  expect([vars.vm_mem, differences]).toEqual([expected, []]);
});

describe('folders', () => {
  test('a generic box has /vagrant only on request', async () => {
    expect((await withBox('generic/rocky9', '')).vars.vm_shares).toBeUndefined();
    expect((await withBox('generic/rocky9', 'config.vm.synced_folder ".", "/vagrant"')).vars.vm_shares).toHaveLength(1);
  });

  test("an image that has only 9p gives the login user the host's uid", async () => {
    expect((await withBox('ubuntu/bionic64', '')).vars.node_admin_uid).toBe('host');
  });

  test.each([
    ['', ['app/conf:3']],
    [', rsync__args: ["-a", "--copy-links"]', ['app/conf:3']],
    [', rsync__args: ["--archive"]', []],
    [', rsync__exclude: "conf"', []],
  ])('a link that leaves an rsync folder%s has the differences %j', async (options, expected) => {
    const files = { 'shared/a': '', 'app/a': '', 'app/b': { link: 'a' }, 'app/conf': { link: '../shared' } };
    const { differences } = await convert(`config.vm.synced_folder "app", "/app", type: "rsync"${options}`, files);
    expect(differences).toEqual(expected);
  });

  test('read-only folders are shares of their own, although they overlap', async () => {
    const body = `config.vm.synced_folder ".", "/vagrant", mount_options: ["ro"]
      config.vm.synced_folder "app", "/srv/app", mount_options: ["ro"]`;
    const { vars, steps, differences } = await convert(body, { 'app/a': '' });
    expect([vars.vm_shares.map(({ host }) => host), steps, differences]).toEqual([['.', 'app'], [], []]);
  });
});

describe('questions about the host', () => {
  test('a check for a key sees the real ~/.ssh', async () => {
    const Vagrantfile =
      vagrantfile(`abort "create a key first" unless File.exist?(File.expand_path("~/.ssh/id_rsa.pub"))
      raise unless Dir.exist?("#{Dir.home}/.ssh") && Pathname.new("#{Dir.home}/.ssh/id_rsa.pub").file?`);
    expect((await convert('', { Vagrantfile, '~/.ssh/id_rsa.pub': 'key' })).differences).toEqual([]);
    expect((await evaluate({ Vagrantfile })).result.failures).toMatchObject([
      { problem: expect.stringContaining('create a key first') },
    ]);
  });

  test.each([
    [null, 'true-true-false'],
    ['libvirt', 'false-true-false'],
  ])('with the provider %s, the usable providers are %s', async (provider, expected) => {
    const body = `config.vm.hostname = [VagrantPlugins::ProviderVirtualBox::Provider, VagrantPlugins::ProviderLibvirt::Provider,
      VagrantPlugins::HyperV::Provider].map(&:usable?).join("-")`;
    const { hosts, differences } = await convert(body, {}, { provider });
    expect([hosts.default.nodename, differences]).toEqual([expected, []]);
  });

  test("a change to a provider's class differs", async () => {
    const Vagrantfile = `class VagrantPlugins::ProviderVirtualBox::Action::Network; end\n${vagrantfile('')}`;
    expect((await convert('', { Vagrantfile })).differences).toEqual([
      'VagrantPlugins::ProviderVirtualBox::Action::Network:1',
    ]);
  });

  test.each(['uname -m', '/usr/bin/uname -m 2>/dev/null', 'arch', 'uname -s', 'uname'])(
    '%s has its real output',
    async (command) => {
      const { steps, differences } = await convert(
        `config.vm.provision "shell", inline: "echo #{\`${command}\`.strip}"`,
      );
      const output = execFileSync('sh', ['-c', command], { encoding: 'utf8' }).trim();
      expect([steps[0].run, differences]).toEqual([`echo ${output}`, []]);
    },
  );
});
