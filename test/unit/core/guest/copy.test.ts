import { describe, expect, it } from 'vitest';
import { parseCopyRequest } from '../../../../src/core/guest/copy.ts';
import { scpArgv } from '../../../../src/core/guest/ssh.ts';

describe('readCopyRequest', () => {
  it.each([
    [['a', 'meta:/tmp'], { direction: 'to_node', node: 'meta', sources: ['a'], destination: '/tmp' }],
    [['a', 'b c', 'meta:'], { direction: 'to_node', node: 'meta', sources: ['a', 'b c'], destination: '' }],
    [['meta:x', 'meta:y:z', '.'], { direction: 'from_node', node: 'meta', sources: ['x', 'y:z'], destination: '.' }],
    [['./a:b', 'meta:c'], { direction: 'to_node', node: 'meta', sources: ['./a:b'], destination: 'c' }],
    [['/a:b', 'meta:c\nd'], { direction: 'to_node', node: 'meta', sources: ['/a:b'], destination: 'c\nd' }],
    [[':a', 'meta:c'], { direction: 'to_node', node: 'meta', sources: [':a'], destination: 'c' }],
  ])('reads %j', (words, request) => {
    expect(parseCopyRequest(words)).toEqual({ ok: true, value: request });
  });

  it.each([
    [['a'], 'needs a source and a destination'],
    [['a', 'b'], 'neither side is on a node'],
    [['meta:a', 'node-1:b'], 'Copy to this host first'],
    [['meta:a', 'b', '.'], 'must be in one place'],
    [['meta:a', 'node-1:b', '.'], 'must be in one place'],
  ])('refuses %j', (words, problem) => {
    expect(parseCopyRequest(words)).toMatchObject({
      ok: false,
      failures: [{ reason: 'usage_error', problem: expect.stringContaining(problem) }],
    });
  });
});

describe('scpArgv', () => {
  const connection = { uuid: '0b9c1c7e-1111-4222-8333-444455556666', user: 'dba', port: 2222 };
  const files = { loginKey: 'login', knownHosts: 'known_hosts' };
  const plain = { recursive: false, preserve: false, progress: false };
  const operands = (argv) => argv.slice(argv.indexOf('--') + 1);

  it('pins the host key and selects SFTP explicitly', () => {
    const copy = { ...plain, direction: 'to_node', sources: ['/a'], destination: '/b' };
    const line = scpArgv(connection, files, copy).join(' ');
    expect(line).toMatch(/^-s -F none -o IdentityFile=login /);
    expect(line).toContain('-o HostKeyAlias=0b9c1c7e-1111-4222-8333-444455556666 ');
    expect(line).toContain('-o StrictHostKeyChecking=yes ');
    expect(line).toMatch(/ -P 2222 -q -- \/a 127\.0\.0\.1:\/b$/);
    const all = scpArgv(connection, files, { ...copy, recursive: true, preserve: true, progress: true });
    expect(all.join(' ')).toMatch(/ -P 2222 -r -p -- /);
  });

  it('escapes special characters in guest paths', () => {
    const from = { ...plain, direction: 'from_node', destination: '/h' };
    const sources = ['a*b?c[d]e\\f', '~', '~/x', '~root', '', '-x', 'a b'];
    expect(operands(scpArgv(connection, files, { ...from, sources }))).toEqual([
      '127.0.0.1:a\\*b\\?c\\[d\\]e\\\\f',
      '127.0.0.1:.',
      '127.0.0.1:./x',
      '127.0.0.1:./~root',
      '127.0.0.1:.',
      '127.0.0.1:-x',
      '127.0.0.1:a b',
      '/h',
    ]);
    const to = { ...plain, direction: 'to_node', sources: ['/st*r'], destination: 'st*r' };
    expect(operands(scpArgv(connection, files, to))).toEqual(['/st*r', '127.0.0.1:st*r']);
  });
});
