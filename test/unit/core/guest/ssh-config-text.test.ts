import { describe, expect, it } from 'vitest';
import { renderSshConfig } from '../../../../src/core/guest/ssh.ts';

const host = {
  names: ['meta', 'pg.lab', '10.10.10.10'],
  uuid: '0b9c1c7e-1111-4222-8333-444455556666',
  user: 'dba',
  port: 2222,
};
const filesOf = (home) => ({ home, loginKey: `${home}/keys/login`, knownHosts: `${home}/keys/known_hosts` });

describe('sshConfigText', () => {
  it('pins each host with the same options that Paddock passes to ssh', () => {
    expect(renderSshConfig([host], filesOf('/home/a b'))).toEqual({
      ok: true,
      value: `# Written by paddock for the lab in /home/a b, and again by each command that changes it.

Host meta pg.lab 10.10.10.10
  HostName 127.0.0.1
  Port 2222
  User dba
  IdentityFile "/home/a b/keys/login"
  UserKnownHostsFile "/home/a b/keys/known_hosts"
  GlobalKnownHostsFile none
  HostKeyAlias 0b9c1c7e-1111-4222-8333-444455556666
  HostKeyAlgorithms ssh-ed25519
  StrictHostKeyChecking yes
  UpdateHostKeys no
  VerifyHostKeyDNS no
  CheckHostIP no
  IdentitiesOnly yes
  PreferredAuthentications publickey
  ControlPath none
  ForwardAgent no
  AddKeysToAgent no
  KexAlgorithms +curve25519-sha256@libssh.org
  ProxyCommand none
  RemoteCommand none
  AddressFamily inet
  BindAddress 127.0.0.1
  PubkeyAuthentication yes
`,
    });
  });

  it.each(['"', '\\', '%', '$', '*', '?', '[', '\n'])('rejects a lab directory with %j in its path', (character) => {
    expect(renderSshConfig([host], filesOf(`/home/a${character}b`))).toMatchObject({
      ok: false,
      failures: [{ reason: 'ssh_config_path', character }],
    });
  });
});
