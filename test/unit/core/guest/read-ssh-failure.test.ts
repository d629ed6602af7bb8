import { describe, expect, it } from 'vitest';
import { verifyGuestIdentity } from '../../../../src/core/guest/results.ts';
import { renderKnownHosts, classifySshFailure } from '../../../../src/core/guest/ssh.ts';

const uuid = '0b9c1c7e-1111-4222-8333-444455556666';
const other = '1b9c1c7e-1111-4222-8333-444455556666';

describe('readSshFailure', () => {
  it.each([
    ['Host key verification failed.', 'identity'],
    ['@@@@@\r\n@ WARNING: REMOTE HOST IDENTIFICATION HAS CHANGED! @\r\nHost key verification failed.\r\n', 'identity'],
    ['dba@127.0.0.1: Permission denied (publickey).', 'not_yet'],
    ['kex_exchange_identification: read: Connection reset by peer', 'not_yet'],
    ['a banner that says Host key verification failed. in passing', 'not_yet'],
  ])('reads %j', (stderr, kind) => {
    expect(classifySshFailure(stderr).kind).toBe(kind);
  });

  it('does not report a missing known host key as an identity mismatch', () => {
    const unknown = `No ED25519 host key is known for ${uuid} and you have requested strict checking.\r\n`;
    const failed = 'Host key verification failed.\r\n';
    expect(classifySshFailure(unknown + failed)).toMatchObject({
      kind: 'identity',
      detail: expect.stringContaining('missing from keys/known_hosts'),
    });
    expect(classifySshFailure(failed).detail).toContain('unexpected host key');
  });

  it('uses the last line as the reason and reports empty output', () => {
    expect(classifySshFailure('one\ntwo\n\n').detail).toBe('two');
    expect(classifySshFailure('').detail).toBe('ssh gave no reason');
  });
});

describe('judgeGuest', () => {
  it('accepts the expected id regardless of case and line ending', () => {
    expect(verifyGuestIdentity({ name: 'n', uuid }, `${uuid.toUpperCase()}\n`)).toEqual({
      ok: true,
      value: { instanceId: uuid },
    });
  });

  it('rejects a different guest and names it', () => {
    const judged = verifyGuestIdentity({ name: 'n', uuid }, other);
    expect(judged).toEqual({
      ok: false,
      failures: [
        {
          reason: 'guest_identity',
          node: 'n',
          detail: `the guest reports instance ID ${other} instead of ${uuid}`,
          differs: 'instance id',
        },
      ],
    });
  });
});

describe('knownHosts', () => {
  it('gives the same bytes for the same keys in any order', () => {
    const entries = [
      { uuid: other, publicKey: 'ssh-ed25519 B' },
      { uuid, publicKey: 'ssh-ed25519 A' },
    ];
    expect(renderKnownHosts(entries)).toBe(`${uuid} ssh-ed25519 A\n${other} ssh-ed25519 B\n`);
    expect(renderKnownHosts(entries.toReversed())).toBe(renderKnownHosts(entries));
  });
});
