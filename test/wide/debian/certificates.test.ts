/** @module-tag root */
// Runs examples/certificates with real ACME clients. Only the image and the source of packages differ from the example.
import { cpSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { parse, stringify } from 'yaml';
import { ansibleEnvironment, writeProject } from '../../lab/provision/ansible-project.ts';
import { checkout } from '../../lab/checkout.ts';
import { prepareDebianImage } from '../../lab/images/debian-image.ts';
import { openLab } from '../../lab/open-lab.ts';
import { packageSourceUserData, startPackageProxy } from '../../lab/packages/package-proxy.ts';
import { withRealQemu } from '../../lab/with-real-qemu.ts';

const timeoutMs = 40 * 60_000;
vi.setConfig({ testTimeout: timeoutMs, hookTimeout: timeoutMs });

const renew = 'certbot renew --force-renewal --no-random-sleep-on-renew';
const certificate = 'sudo cat /etc/letsencrypt/live/www.example.com/cert.pem';
let lab;
let proxy;

const fetchFromPeer = (name, port, from = lab) =>
  from.guest(
    'letsencrypt',
    `curl -sS --noproxy '*' --retry 30 --retry-delay 3 --retry-all-errors --resolve ${name}:${port}:10.10.10.10 https://${name}:${port}`,
  );

async function expectRenewal(from, variables = '') {
  const before = await from.guest('web', certificate);
  await from.guest('web', `sudo ${variables} ${renew} && sudo systemctl restart nginx`);
  expect(await from.guest('web', certificate)).not.toBe(before);
  expect(await fetchFromPeer('www.example.com', 443, from)).toBe('Hello over HTTPS\n');
}

/** nginx has the usual ports. */
async function expectCaddyToServe(name) {
  const config = `{\nhttp_port 8080\nhttps_port 8443\n}\n${name} {\nrespond caddy\n}`;
  await lab.guest('web', `echo '${config}' | sudo tee /etc/caddy/Caddyfile && sudo systemctl restart caddy`);
  expect(await fetchFromPeer(name, 8443)).toBe('caddy');
}

withRealQemu(() => {
  beforeAll(async () => {
    prepareDebianImage();
    lab = openLab({ manifest: '', isolateNetwork: true }).with({ timeoutMs, env: ansibleEnvironment('current') });
    proxy = await startPackageProxy(lab, ['pebble', 'nginx', 'curl', 'openssl', 'certbot', 'caddy', 'python3-apt']);
    cpSync(join(checkout, 'examples', 'certificates'), lab.folder, { recursive: true });
    const { all } = parse(readFileSync(lab.manifest, 'utf8').replaceAll('d12', 'local-debian'));
    const server = `10.0.2.4:${new URL(proxy.url).port}`;
    const source = { vm_internet: [server], vm_proxy: `http://${server}`, vm_user_data: 'user-data' };
    Object.assign(all.vars, source, { vm_boot_timeout: '30m' });
    writeFileSync(lab.manifest, stringify({ all }));
    writeFileSync(join(lab.folder, 'user-data'), packageSourceUserData);
    await lab.check('up');
  });
  afterAll(async () => {
    proxy?.close();
    await lab.close();
  });

  test('certbot gets a certificate that a peer accepts, and the play does not see the stand-in', async () => {
    expect((await lab.check('ansible-playbook site.yml')).stdout).not.toContain('[letsencrypt]');
    expect(await lab.guest('letsencrypt', 'curl -sS https://www.example.com')).toBe('Hello over HTTPS\n');
  });

  test('Caddy gets a certificate after /etc/hosts was replaced', async () => {
    await lab.guest('web', 'sudo apt-get install -y caddy && echo 127.0.0.1 localhost web | sudo tee /etc/hosts');
    await expectCaddyToServe('caddy.example.com');
  });

  test('acme_certificate gets a certificate', async () => {
    const request = {
      ...{ acme_directory: 'https://acme-v02.api.letsencrypt.org/directory', acme_version: 2, terms_agreed: true },
      ...{ account_key_src: '/root/account.key', csr: '/root/api.csr', fullchain_dest: '/root/api.pem' },
    };
    const site =
      'server { listen 444 ssl; ssl_certificate /root/api.pem; ssl_certificate_key /root/api.key; return 200 api; }';
    const keys = `for name in account api; do openssl ecparam -genkey -noout -name prime256v1 -out /root/$name.key; done
openssl req -new -key /root/api.key -subj /CN=api.example.com -addext subjectAltName=DNS:api.example.com -out /root/api.csr`;
    const tasks = [
      { raw: keys },
      { 'community.crypto.acme_certificate': request, register: 'challenge' },
      { 'community.crypto.acme_certificate': { ...request, data: '{{ challenge }}' } },
      { raw: `echo '${site}' >/etc/nginx/conf.d/api.conf && systemctl restart nginx` },
    ];
    writeProject(lab.folder, { 'api.yml': [{ hosts: 'all', become: true, gather_facts: false, tasks }] });
    await lab.check('ansible-playbook api.yml');
    expect(await fetchFromPeer('api.example.com', 444)).toBe('api');
  });

  test('a certbot with its own trust store works under sudo and in a service, also with the staging name', async () => {
    // Debian patches certifi to name the system's store. The package from pip has only the public roots.
    const module = 'def where(): return "/var/tmp/public.pem"';
    await lab.guest(
      'web',
      `cd /var/tmp && cat /usr/share/ca-certificates/mozilla/* >public.pem && echo '${module}' >certifi.py`,
    );
    const request = `PYTHONPATH=/var/tmp ${renew} --dry-run`;
    const without = await lab.runGuest('web', `sudo env -u REQUESTS_CA_BUNDLE ${request} 2>&1`);
    expect(without.stdout).toContain('CERTIFICATE_VERIFY_FAILED');
    await lab.guest('web', `sudo systemd-run --wait --pipe env ${request}`);
    await expectRenewal(lab, 'env PYTHONPATH=/var/tmp');
  });

  test('a request works after a restore and in a clone', async () => {
    await lab.check('snapshot save served');
    await lab.check('suspend');
    await lab.check('clone copy --snapshot served');
    await expectRenewal(lab.named('copy'));
    await lab.named('copy').check('purge --yes');
    await lab.check('snapshot restore served --yes');
    await expectRenewal(lab);
  });

  test('after a restart, old certificates stay trusted, and one command repairs the accounts', async () => {
    await lab.check('restart letsencrypt');
    expect(await lab.guest('letsencrypt', 'systemctl is-system-running --wait')).toBe('running\n');
    await lab.check('provision --step acme-clients');
    expect(await fetchFromPeer('api.example.com', 444)).toBe('api');
    await expectRenewal(lab);
    await expectCaddyToServe('later.example.com');
  });
});
