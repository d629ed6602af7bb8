/** @module-tag root */
import { writeFileSync } from 'node:fs';
import { describe, expect, test } from 'vitest';
import { debianSkipReason } from '../lab/images/debian-image.ts';
import { downloadList } from '../lab/network/internet.ts';
import { withRealQemu } from '../lab/with-real-qemu.ts';
import { bootWithList, manifest } from './allowed-destinations.ts';

const followRedirect = `busybox wget -q -O /tmp/cert.pem http://files.example.test/cert.pem
SSL_CERT_FILE=/tmp/cert.pem python3 -c 'import urllib.request as r; a = r.urlopen("https://files.example.test/moved"); print(a.url, a.read())'`;

const runContainer = `tar -C /usr -c bin/busybox | docker import - box >/dev/null
docker run --rm box busybox sh -c 'busybox wget -qO- http://eu.cdn.test/file; busybox wget -q http://192.0.2.9/ 2>&1 || :'`;

/** Settings of systemd-resolved from common playbooks: a local server for one domain, and optional DNSSEC. */
const resolverSettings = ['DNS=127.0.0.1:8600\nDomains=~consul', 'DNSSEC=allow-downgrade'];

const configureResolver = (settings) => `echo '[Resolve]\n${settings}' >/etc/systemd/resolved.conf.d/playbook.conf
systemctl restart systemd-resolved`;

const downloadPackage = `cd "$(mktemp -d)"
apt-get -qq --error-on=any update && apt-get -qq download busybox-static || :
ls`;

const printLinkServers = `resolvectl dns "$(ip -4 -o address show to 10.10.10.10 | awk '{ print $2 }')" | sed 's/.*): *//'`;

withRealQemu(() => {
  describe.skipIf(debianSkipReason !== null)('a Debian guest with a list', { timeout: 90 * 60_000 }, () => {
    test('downloads with apt, HTTPS and a container, and reaches nothing else', async () => {
      const { lab, box, expectFiltered } = await bootWithList('debian', ['busybox-static', 'docker.io', 'docker-cli']);
      expect.soft(await box(followRedirect)).toBe("https://eu.cdn.test/file b'contents\\n'");
      expect.soft(await box(runContainer)).toMatch(/^contents\n.*No route to host/u);
      expect.soft(await box('systemctl --failed --no-legend')).toBe('');

      const before = await lab.json('logs --source network');
      for (const settings of [...resolverSettings, resolverSettings.join('\n')]) {
        await box(configureResolver(settings));
        expect.soft(await box(downloadPackage), settings).toMatch(/^busybox-static_/u);
      }
      const destinations = ({ refused }) => new Set(['(time services)', ...refused.map((entry) => entry.destination)]);
      expect.soft(destinations(await lab.json('logs --source network'))).toEqual(destinations(before));
      // A local cache forwards to the servers of this file. The global server stays for the rest of the test.
      expect.soft(await box('cat /run/systemd/resolve/resolv.conf')).toContain('nameserver 10.0.2.3');
      await box(configureResolver(resolverSettings[0]));

      writeFileSync(lab.manifest, manifest(`vm_internet: ${downloadList}, vm_dns: [192.0.2.9]`));
      await lab.check('up');
      expect.soft(await box(printLinkServers)).toBe('192.0.2.9');
      await expectFiltered();

      writeFileSync(lab.manifest, manifest('vm_internet: true'));
      await lab.check('reload');
      expect.soft(await box('getent ahostsv4 open.example.test')).toContain('192.0.2.9');
      expect.soft(await box(printLinkServers)).toBe('10.0.2.3');
      await lab.check('snapshot save open');
      writeFileSync(lab.manifest, manifest());
      await lab.check('reload');
      await expectFiltered();
      await lab.check('snapshot restore open --yes');
      await expectFiltered();
    });
  });
});
