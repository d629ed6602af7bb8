import { execFileSync } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { temporaryDirectory } from '../../fakes/temporary-directory.ts';
import { readScripts } from './guest-root.ts';

const script = readScripts('find-lockout');

/** Runs the script with stand-ins for the guest's files and programs. The SSH server listens on port 22. */
function findings(args: string, programs: object) {
  const root = temporaryDirectory('paddock-lockout-');
  mkdirSync(join(root, '.ssh'), { mode: 0o700 });
  const files = {
    ...{ passwd: `dba:x:88:88::${root}:/bin/sh`, '.ssh/authorized_keys': 'KEY', 'ufw.conf': 'ENABLED=yes' },
    ...{ tcp: '0: 00000000:0016 00000000:0000 0A', id: 'echo staff' },
    ...{ systemctl: 'false', sshd: 'false', iptables: 'false', nft: 'false', 'firewall-cmd': 'false', ...programs },
  };
  for (const [name, text] of Object.entries(files)) writeFileSync(join(root, name), `${text}\n`, { mode: 0o700 });
  const moved = script.replaceAll(/ \/(?:etc|proc|lib)[\w/]*\//gu, ` ${root}/`);
  const env = { PATH: `${root}:/usr/bin:/bin` };
  return (
    execFileSync('sh', ['-c', `set -- ${args}\n${moved}`], { env, encoding: 'utf8' }).match(/(?<=^found ).*/gmu) ?? []
  );
}

const chain = (table, rule = '') =>
  `echo 'table ${table} {\n\tchain INPUT {\n\t\ttype filter hook input priority 0; policy drop;\n\t\t${rule}\n\t}\n}';`;

test.each([
  [['nftables 22 inet a INPUT', 'nftables 22 ip b INPUT'], { nft: chain('inet a') + chain('ip6 c') + chain('ip b') }],
  [[], { nft: chain('inet a', 'ip saddr 10.0.2.2 tcp dport 22 accept') }],
  [['ufw 22'], { iptables: 'echo -A INPUT -j ufw-before-input', nft: chain('ip filter') }],
  [['iptables 22'], { iptables: 'echo -P INPUT DROP', nft: chain('ip filter') }],
  [['firewalld'], { 'firewall-cmd': '[ $2 = --state ]', nft: chain('inet firewalld') }],
  [['moved_port 2222'], { tcp: '0: 00000000:08AE 00000000:0000 0A', sshd: 'echo port 2222' }],
  [['stopped_server sshd'], { tcp: '', systemctl: 'echo inactive' }],
])('a blocked port has the findings %j', (expected, programs) => {
  expect(findings('filtered_port dba "" 22', programs)).toEqual(expected);
});

test.each([
  ['OTHER', '', ['missing_key']],
  ['KEY', 'allowusers deploy', ['allow_users sshd']],
  ['KEY', 'AllowUsers deploy', ['allow_users sshd']],
  ['KEY', 'allowusers deploy\nallowusers d*@10.0.2.*\nallowgroups staff', []],
  ['KEY', 'allowgroups admins', ['allow_groups sshd staff']],
])('the refused key %s with the settings %j has the findings %j', (key, settings, expected) => {
  expect(findings(`login_key dba ${key} 22`, { sshd: `echo '${settings}'` })).toEqual(expected);
});
