// Compares the reading of ansible.cfg with that of Python's configparser, set up as Ansible does.
import { execFileSync } from 'node:child_process';
import { expect, test } from 'vitest';
import { readAnsibleConfig } from '../../../src/convert/inventory/config.ts';

const oracle = `
import configparser, json, sys
parser = configparser.ConfigParser(inline_comment_prefixes=(';',))
parser.read_string(sys.stdin.buffer.read().decode())
get = lambda section, key: parser.get(section, key, raw=True, fallback=None)
endings = get('inventory', 'ignore_extensions') or get('defaults', 'inventory_ignore_extensions') or ''
print(json.dumps([get('defaults', 'remote_user'), [each.strip() for each in endings.split(',') if each.strip()]]))
`;

test.each([
  ['[paramiko_connection]\nremote_user = other\n[defaults]\nremote_user = deploy\n', 'deploy', []],
  ['[defaults]\nforks = 5\n[paramiko_connection]\nremote_user = other\n', null, []],
  ['[defaults] ; main\r\nRemote_User: deploy ; who\r\n', 'deploy', []],
  ['[defaults]\n#remote_user = a\n;remote_user = b\nremote_user=c#d;e', 'c#d;e', []],
  ['  [defaults]\n\tforks = 5\n\tremote_user\t=\tdeploy  \n', 'deploy', []],
  ['[defaults]\nansible_managed = first line\n  remote_user = other\n', null, []],
  ['[defaults]\ninventory_ignore_extensions =\n  .a,\n  .b\n', null, ['.a', '.b']],
  ['[DEFAULT]\nremote_user = deploy\n[defaults]\n', 'deploy', []],
  ['[DEFAULT]\nremote_user = deploy\n', null, []],
  ['[Defaults]\nremote_user = other\n', null, []],
  [
    '[defaults]\ninventory_ignore_extensions = .a, ; one\n  # .b,\n\n  .c=d, .e:f\nforks = 5',
    null,
    ['.a', '.c=d', '.e:f'],
  ],
  ['[defaults]\ninventory_ignore_extensions = .a\n[inventory]\nignore_extensions = .b\n', null, ['.b']],
  ['[defaults]\nignore_extensions = .a\n', null, []],
])('%j', (text, user, endings) => {
  const project = { inspect: () => ({ kind: 'file', text }), userHome: '/home/me' };
  const { remoteUser = null, ignoredEndings } = readAnsibleConfig(project, '/project/ansible.cfg');
  expect([remoteUser, ignoredEndings]).toEqual([user, endings]);
  expect(JSON.parse(execFileSync('python3', ['-c', oracle], { input: text, encoding: 'utf8' }))).toEqual([
    user,
    endings,
  ]);
});
