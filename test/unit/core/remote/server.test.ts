import { expect, test } from 'vitest';
import {
  checkRuntimeScript,
  installRuntimeScript,
  installScript,
  parseProbe,
  probeScript,
  startScript,
} from '../../../../src/core/remote/scripts.ts';
import { classifyLoginFailure, parseServer, proxyCommand } from '../../../../src/core/remote/server.ts';

test.each([
  ['lab', 'lab', '-- lab'],
  ['me@lab.example', 'me@lab.example', '-l me -- lab.example'],
  ['me@corp.example@lab:2222', 'me@corp.example@lab:2222', '-l me@corp.example -p 2222 -- lab'],
  ['ssh://me@192.0.2.1:022/', 'me@192.0.2.1:22', '-l me -p 22 -- 192.0.2.1'],
  ['2001:db8::1', '[2001:db8::1]', '-- 2001:db8::1'],
  ['me@[::1]:22', 'me@[::1]:22', '-l me -p 22 -- ::1'],
])('the server %s is recorded as %s', (text, server, destination) => {
  expect(parseServer(text, 'server')).toEqual({ ok: true, value: server });
  expect(proxyCommand({ server, socket: '/s' }, 2200).split('-W 127.0.0.1:2200 ')[1]).toBe(destination);
});

test.each([
  '',
  '-oProxyCommand=id',
  '-l@lab',
  'me@-lab',
  'a b',
  'lab;id',
  '$(id)',
  "o'lab",
  '%h',
  'lab:0',
  'lab:65536',
  'lab:/srv',
  'lab\n',
])('the server %j is refused', (text) => {
  expect(parseServer(text, 'server')).toMatchObject({ failures: [{ reason: 'usage_error' }] });
});

test.each([
  [
    '@ WARNING: REMOTE HOST IDENTIFICATION HAS CHANGED! @\r\nHost key verification failed.\r\n',
    { reason: 'remote_host_key', hasChanged: true },
  ],
  [
    'No ED25519 host key is known for lab\r\nHost key verification failed.\r\n',
    { reason: 'remote_host_key', hasChanged: false },
  ],
  ['Authorized use only\nme@lab: Permission denied (publickey).\r\n', { reason: 'remote_login_refused' }],
  ['ssh: connect to host lab port 22: Permission denied\r\n', { reason: 'remote_unreachable' }],
  ['', { reason: 'remote_unreachable' }],
])('classifies %j', (stderr, expected) => {
  expect(classifyLoginFailure('lab', stderr)).toMatchObject(expected);
});

test.each([
  ['v18.20.4', false],
  ['v20.18.3', false],
  ['v20.19.0', true],
  ['v21.7.3', false],
  ['v22.2.0', false],
  ['v22.3.0', true],
  ['v24.0.0', true],
  ['', false],
])('Node.js %j is supported: %s', (version, isSupported) => {
  expect(parseProbe(`Welcome v1.0.0 paddock found node <${version}> on <Linux x86_64>\n`)).toMatchObject({
    nodeVersion: version.slice(1) || null,
    hasUsableNode: isSupported,
  });
});

test.each([
  ['Linux x86_64', 'linux-x64'],
  ['Linux aarch64', 'linux-arm64'],
  ['Darwin arm64', 'darwin-arm64'],
])('a server that reports %s is %s', (system, platform) => {
  expect(parseProbe(`paddock found node <> on <${system}>`)).toMatchObject({ platform });
});

test('no script has a character that csh or fish reads inside single quotes', () => {
  for (const script of [
    startScript('0a'),
    installScript('0a', 'keep', null),
    installScript('0a', 'replace', '0b'),
    checkRuntimeScript('0b'),
    installRuntimeScript('0b'),
    probeScript,
  ])
    expect(script).not.toMatch(/['\\!\n]/u);
});
