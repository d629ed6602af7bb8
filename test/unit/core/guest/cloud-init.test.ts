import { describe, expect, it } from 'vitest';
import { parse } from 'yaml';
import { cloudInitFiles } from '../../../../src/core/guest/cloud-init.ts';

const seed = {
  uuid: '0b9c1c7e-1111-4222-8333-444455556666',
  hostname: 'node-1',
  login: { user: 'dba', uid: 88, publicKey: 'ssh-ed25519 AAAALOGIN' },
  hostKey: {
    privateKey: '-----BEGIN OPENSSH PRIVATE KEY-----\nb3Bl\nbnNz\n-----END OPENSSH PRIVATE KEY-----\n',
    publicKey: 'ssh-ed25519 AAAAHOST',
  },
  disownScript: '',
  managementMac: '52:54:00:00:00:01',
  privateNetwork: { mac: '52:54:00:00:00:02', address: '10.10.10.11' },
  userData: null,
};

function text(name, from = seed) {
  const file = cloudInitFiles(from).find((each) => each.name === name);
  return Buffer.from(file?.bytes ?? []).toString('utf8');
}

describe('cloudInitFiles', () => {
  it('names the instance by the UUID', () => {
    expect(text('meta-data')).toBe('instance-id: "0b9c1c7e-1111-4222-8333-444455556666"\nlocal-hostname: "node-1"\n');
  });

  it('creates the login user with a key, sudo and no password', () => {
    const data = parse(text('user-data'));
    expect(text('user-data').startsWith('#cloud-config\n')).toBe(true);
    expect(data.users).toEqual([
      {
        name: 'dba',
        uid: 88,
        primary_group: 'dba',
        shell: '/bin/bash',
        lock_passwd: true,
        sudo: 'ALL=(ALL) NOPASSWD:ALL',
        ssh_authorized_keys: ['ssh-ed25519 AAAALOGIN'],
      },
    ]);
    expect(data).toHaveProperty('bootcmd', ["grep -q '^dba:' /etc/group || groupadd dba"]);
    expect(data).toMatchObject({ ssh_pwauth: false, disable_root: true });
  });

  it("creates the login user's group with a given gid, even if another group has it", () => {
    const given = { ...seed, login: { ...seed.login, gid: 100 } };
    for (const name of ['user-data', 'vendor-data']) expect(text(name, given)).toContain('groupadd -o -g 100 dba');
  });

  it('leaves the uid to the guest when none is fixed', () => {
    const data = parse(text('user-data', { ...seed, login: { ...seed.login, user: 'ann', uid: null } }));
    expect(data.users[0]).toMatchObject({ name: 'ann' });
    expect(data.users[0]).not.toHaveProperty('uid');
  });

  it('installs the exact host key and removes keys included in the image', () => {
    const data = parse(text('user-data'));
    expect(data.ssh_keys).toEqual({ ed25519_private: seed.hostKey.privateKey, ed25519_public: 'ssh-ed25519 AAAAHOST' });
    expect(data.ssh_deletekeys).toBe(true);
  });

  it('matches both NICs by MAC: one with DHCP, one with the fixed address and no route', () => {
    expect(parse(text('network-config'))).toEqual({
      version: 2,
      ethernets: {
        mgmt0: {
          match: { macaddress: '52:54:00:00:00:01' },
          dhcp4: true,
          'dhcp-identifier': 'mac',
          'dhcp4-overrides': { 'use-domains': true },
        },
        private0: {
          match: { macaddress: '52:54:00:00:00:02' },
          dhcp4: false,
          addresses: ['10.10.10.11/24'],
        },
      },
    });
  });

  it('keeps a numeric name as a string', () => {
    expect(parse(text('meta-data', { ...seed, hostname: '007' }))).toMatchObject({ 'local-hostname': '007' });
    expect(parse(text('user-data', { ...seed, hostname: '007' }))).toMatchObject({ hostname: '007' });
  });

  it('wraps custom user data without changing the generated configuration', () => {
    const alone = parse(text('user-data'));
    const mail = text('user-data', { ...seed, userData: Buffer.from('#!/bin/sh\nexit 1\n') });
    const [, first = '', ...ours] = mail.split(/^--paddock-1(?:--)?\n/mu);
    expect(Buffer.from(first.split('\n\n')[1] ?? '', 'base64').toString()).toBe('#!/bin/sh\nexit 1\n');
    const documents = ours.filter((part) => part !== '').map((part) => parse(part.slice(part.indexOf('#'))));
    expect(documents).toHaveLength(2);
    expect({ ...documents[0], ...documents[1] }).toEqual(alone);
    expect(Object.keys(documents[1] ?? {})).toEqual([
      ...['hostname', 'preserve_hostname', 'manage_etc_hosts', 'ssh_deletekeys', 'ssh_keys'],
    ]);
  });
});
