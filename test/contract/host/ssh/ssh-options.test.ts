import { spawnSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { Uuid } from '../../../../src/core/base/primitives.ts';
import { scpArgv, sshArgv } from '../../../../src/core/guest/ssh.ts';
import { openCompatLab } from '../../../compat/released.ts';

const { lab, json, close } = await openCompatLab();
afterAll(close);

const fragment = join(lab.home, 'keys', 'ssh_config');
/** The options that depend on how OpenSSH was built, and those of one vendor. */
const notInEveryBuild = /GSSAPI|Kerberos|PKCS11Provider|SmartcardDevice|UseKeychain/iu;

beforeAll(async () => {
  await json('up');
  await json('ssh-config', '--install');
});

test('commands and generated files use only options that every build of OpenSSH has', async () => {
  const connection = { uuid: lab.state().nodes['db'].uuid as Uuid, user: 'dba', port: 2222 };
  const files = { loginKey: 'login', knownHosts: 'known_hosts' };
  const ssh = sshArgv(connection, files, { command: ['true'], terminal: false, connectTimeoutSeconds: 10 });
  const scp = scpArgv(connection, files, { direction: 'to_node', sources: ['/a'], destination: 'b' });
  const inventory = JSON.stringify(await json('inventory'));
  for (const text of [ssh.join(' '), scp.join(' '), inventory, readFileSync(fragment, 'utf8')]) {
    expect(text).toContain('HostKeyAlias');
    expect(text).not.toMatch(notInEveryBuild);
  }
  // With -G, ssh only parses its options.
  for (const args of [ssh, ['-T', '-F', fragment, 'db.paddock']])
    expect(spawnSync('ssh', ['-G', ...args], { encoding: 'utf8' })).toMatchObject({ status: 0, stderr: '' });
});

test.each(['up', 'start', 'ssh-config --install'])(
  '%s removes the GSSAPI option of an earlier release',
  async (line) => {
    const current = readFileSync(fragment, 'utf8');
    writeFileSync(fragment, current.replaceAll('publickey\n', 'publickey\n  GSSAPIAuthentication no\n'));
    expect(readFileSync(fragment, 'utf8')).toMatch(notInEveryBuild);
    await json(...line.split(' '));
    expect(readFileSync(fragment, 'utf8')).toBe(current);
  },
);
