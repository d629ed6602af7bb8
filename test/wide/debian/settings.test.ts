import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { rebootGuest, startServer, upWith } from '../../lab/network/company-network.ts';
import { debianManifest, openDebianLab } from '../../lab/images/debian-template.ts';
import type { Lab } from '../../lab/open-lab.ts';

const timeout = 60 * 60_000;
const manifest = debianManifest();
const allSettings = {
  vm_proxy: 'host',
  vm_ca_certs: ['bundle.pem'],
  vm_dns: ['10.0.2.2'],
  vm_host_ports: [53],
  vm_timezone: 'Asia/Tokyo',
  vm_mtu: 1400,
};
/** The URL encodes the @, and leaves the $ for Paddock to protect. */
const login = 'me:p@ss$word';
const proxyUrl = 'http://me:p%40ss$word@127.0.0.1:3128';
const listFiles = `sudo find /etc /usr/local ! -type d -printf '%p %m %l\\n' -type f -exec md5sum {} + | sort`;
const readMtus = 'for name in mgmt0 private0; do ip link show $name | grep -o "mtu [0-9]*"; done';

let lab: Lab;
let proxy;
let nameServer;
let originalFiles: string;
const shell = (script: string) => lab.guest('meta', script, { timeoutMs: 30 * 60_000, errexit: true, trim: true });
const up = async (settings: object) => {
  const env = { http_proxy: proxyUrl, https_proxy: proxyUrl };
  const { stdout, stderr } = await upWith(lab, { manifest, settings }, { env });
  expect(stdout + stderr).not.toContain('ss$word');
};
const createCertificate = (name: string) => {
  const [key, certificate] = ['key', 'pem'].map((extension) => join(lab.folder, `${name}.${extension}`));
  const options = `req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=${name}`.split(' ');
  execFileSync('openssl', [...options, '-keyout', key, '-out', certificate], { stdio: 'ignore' });
  return { key, certificate };
};

beforeAll(async () => {
  lab = await openDebianLab();
  const [other, site] = ['other.test', 'secure.test'].map(createCertificate);
  const bundle = [other, site].map(({ certificate }) => readFileSync(certificate, 'utf8'));
  writeFileSync(join(lab.folder, 'bundle.pem'), bundle.join(''));
  const programs = join(import.meta.dirname, '../../lab/network');
  proxy = await startServer(lab, join(programs, 'company-proxy.program.ts'), [login, site.key, site.certificate]);
  nameServer = await startServer(lab, join(programs, 'name-server.program.ts'), ['127.0.0.1']);
  await up({});
  // This also opens a shared SSH connection, whose environment has no proxy.
  originalFiles = await shell(listFiles);
  await up(allSettings);
}, timeout);

afterAll(async () => {
  proxy.stop();
  nameServer.stop();
  await lab.close();
});

const clients = [
  ['exec', 'curl -fsS http://site.test/'],
  ['a login shell', `sudo env -i su - dba -c 'curl -fsS http://site.test/'`],
  ['sudo', 'sudo curl -fsS http://site.test/'],
  ['a service', 'sudo systemd-run --quiet --pipe --wait curl -fsS http://site.test/'],
  ['apt', 'env -i /usr/lib/apt/apt-helper -qq download-file http://site.test/ /tmp/got >&2; cat /tmp/got; rm /tmp/got'],
];

test.each(clients)('%s uses the loopback proxy of the host, with its password', async (_client, script) => {
  expect(await shell(script)).toBe('proxied');
});

test('the lab is exempt from the proxy', async () => {
  // The SSH server answers at once, and its greeting is not HTTP.
  const script = `for host in meta 10.10.10.10 localhost; do
      curl -s --http0.9 "http://$host:22/" | head -n 1 | cut -c 1-7
      env -i /usr/lib/apt/apt-helper download-file "http://$host:9/" /tmp/none 2>&1 | grep -o -m 1 'Connection refused' | head -n 1
    done`;
  expect(await shell(script)).toBe('SSH-2.0\nConnection refused\n'.repeat(3).trim());
  expect(proxy.lines.filter((url: string) => /:(?:22|9)\//u.test(url))).toEqual([]);
});

test('a certificate of the bundle is trusted, through the CA file and the CA directory', async () => {
  expect(await shell('curl -fsS https://secure.test/')).toBe('tunneled');
  const verify = 'openssl verify -no-CAfile -no-CAstore /usr/local/share/ca-certificates/paddock/*';
  expect((await shell(verify)).match(/: OK$/gmu)).toHaveLength(2);
});

const expectSystemSettings = async () => {
  expect(await shell('date +%z; cat /etc/timezone')).toBe('+0900\nAsia/Tokyo');
  expect(await shell('getent ahostsv4 db.corp.test')).toContain('192.0.2.7');
  expect(await shell('grep ^nameserver /run/systemd/resolve/resolv.conf')).toBe('nameserver 10.0.2.2');
  expect(await shell(readMtus)).toBe('mtu 1400\nmtu 1400');
};

test('the time zone, name server and MTU are set', expectSystemSettings);

test('the settings survive a reboot from inside the guest', { timeout }, async () => {
  await rebootGuest(lab, 'meta');
  await expectSystemSettings();
  for (const [, script] of clients) expect(await shell(script)).toBe('proxied');
});

test('up restores the guest when the settings are removed', { timeout }, async () => {
  await up({});
  expect(await shell(listFiles)).toBe(originalFiles);
  expect(await shell('env; systemctl show-environment')).not.toMatch(/_proxy=/iu);
  expect(await shell('date +%z')).toBe('+0000');
  expect(await shell('grep ^nameserver /run/systemd/resolve/resolv.conf')).toBe('nameserver 10.0.2.3');
  expect(await shell(readMtus)).toBe('mtu 1500\nmtu 1500');
});
