import { describe, expect, it } from 'vitest';
import { shareOverlaps } from '../../../../src/core/shares/model.ts';

const node = 'meta';

function overlaps(...sources) {
  const shares = sources.map(([host, mode], index) => ({
    host,
    guest: `/g${index}`,
    readonly: mode === 'ro',
  }));
  return shareOverlaps([{ node, shares }], ['/home/me/.paddock']).map(({ source, other }) => `${source}: ${other}`);
}

describe('shareOverlaps', () => {
  it('allows sibling directories, even with a common prefix', () => {
    expect(overlaps(['/srv/a', 'rw'], ['/srv/ab', 'rw'], ['/srv/a.b', 'ro'])).toEqual([]);
  });

  it('allows overlapping read-only shares', () => {
    expect(overlaps(['/srv', 'ro'], ['/srv/a', 'ro'], ['/srv/a', 'ro'])).toEqual([]);
  });

  it('rejects nested or equal directories if either is writable', () => {
    expect(overlaps(['/srv', 'ro'], ['/srv/a', 'rw'])).toEqual(['/srv/a: the share /srv of meta']);
    expect(overlaps(['/srv/a', 'ro'], ['/srv', 'rw'])).toEqual(['/srv: the share /srv/a of meta']);
    expect(overlaps(['/srv', 'rw'], ['/srv', 'rw'])).toEqual(['/srv: the share /srv of meta']);
  });

  it('rejects the lab directory, its contents and its ancestors, even if read-only', () => {
    expect(overlaps(['/home/me', 'ro'], ['/home/me/.paddock/keys', 'ro'], ['/home/me/.paddock', 'ro'])).toHaveLength(3);
    expect(overlaps(['/home/me/.paddock-old', 'rw'])).toEqual([]);
    expect(overlaps(['/', 'ro'])).toHaveLength(1);
  });

  it('lets two nodes write to the same directory', () => {
    const shares = [{ host: '/srv', guest: '/g', readonly: false }];
    expect(
      shareOverlaps(
        [
          { node, shares },
          { node: 'node-1', shares },
        ],
        [],
      ),
    ).toEqual([]);
  });

  it('detects overlaps across nodes', () => {
    const one = { node, shares: [{ host: '/srv', guest: '/g', readonly: false }] };
    const two = { node: 'node-1', shares: [{ host: '/srv/x', guest: '/g', readonly: true }] };
    expect(shareOverlaps([one, two], [])).toEqual([
      { node: 'node-1', source: '/srv/x', other: 'the share /srv of meta', isOurs: false },
    ]);
  });
});
