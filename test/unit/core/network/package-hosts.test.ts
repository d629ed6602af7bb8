import { expect, test } from 'vitest';
import { AllowList, parseDestination } from '../../../../src/core/network/destinations.ts';
import { packageHosts } from '../../../../src/core/network/package-hosts.ts';

const entries = packageHosts.flatMap(({ hosts }) => hosts);
const packages = new AllowList(['packages']);

test('every entry is in its stored form', () => {
  expect(entries.map(parseDestination)).toEqual(entries.map((entry) => ({ entry })));
});

test('no entry appears twice', () => {
  expect(entries).toEqual([...new Set(entries)]);
});

test.each([
  'deb.debian.org',
  'archive.debian.org',
  'ftp.de.debian.org',
  'nova.clouds.archive.ubuntu.com',
  'ports.ubuntu.com',
  'ppa.launchpadcontent.net',
  'canonical-bos01.cdn.snapcraftcontent.com',
  'dl.rockylinux.org',
  'vault.almalinux.org',
  'mirror.stream.centos.org',
  'dl.fedoraproject.org',
  'mirror.example.edu',
  'files.pythonhosted.org',
  'registry.npmjs.org',
  'static.crates.io',
  'proxy.golang.org',
  'galaxy.ansible.com',
  'registry-1.docker.io',
  'auth.docker.io',
  'gcr.io',
  'deb.nodesource.com',
  'packages.microsoft.com',
  'releases.hashicorp.com',
  'rpm.releases.hashicorp.com',
  'cdn01.quay.io',
  'westeurope.data.mcr.microsoft.com',
  'us-west1-docker.pkg.dev',
  'prod-registry-k8s-io-eu-west-1.s3.dualstack.eu-west-1.amazonaws.com',
])('allows downloads from %s', (host) => {
  expect([22, 25, 80, 443].filter((port) => packages.allowsName(host, port))).toEqual([80, 443]);
});

test("allows the keyserver's own port", () => {
  expect(packages.allowsName('keyserver.ubuntu.com', 11_371)).toBe(true);
});

test.each([
  's3.amazonaws.com',
  's3.us-east-1.amazonaws.com',
  'backups.s3.dualstack.us-east-1.amazonaws.com',
  'prod-registry-k8s-io-backups.s3.dualstack.us-east-1.amazonaws.com',
  'd111111abcdef8.cloudfront.net',
  'docker-images-prod.0123456789abcdef.r2.cloudflarestorage.com',
  'storage.googleapis.com',
  'backups.blob.core.windows.net',
  'api.backblazeb2.com',
  'github.com',
  'api.github.com',
  'hooks.slack.com',
  'discord.com',
  'api.telegram.org',
  'api.datadoghq.com',
  'events.pagerduty.com',
  'hc-ping.com',
  'ftp.example.org',
])('refuses %s', (host) => {
  expect(packages.allowsName(host)).toBe(false);
});
