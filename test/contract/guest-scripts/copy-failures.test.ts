/** @module-tag root */
import { describe, expect, test } from 'vitest';
import { firstRows } from '../../setup/tiers.ts';
import { openCopyFixture, toolSetNames } from './copy-fixture.ts';

const noSpace = /no space/iu;

describe.each(firstRows(1, toolSetNames))('with %s', (tools) => {
  describe.each(['step', 'to_node', ...(tools === 'GNU' ? ['from_node'] : [])])('%s', (way) => {
    test('a directory that overfills a mount below its destination leaves no partial file', async () => {
      const { sh, copy, mount } = openCopyFixture(tools);
      sh('mkdir from/data to/data; seq 90000 | tee from/data/new >from/data/old');
      mount('-t tmpfs -o size=256k none', 'to/data');
      sh('echo old >to/data/old');
      expect(await copy(way, ['.'])).toMatch(noSpace);
      expect(sh('find to; head -c 9 to/data/old')).toBe('to\nto/data\nto/data/old\nold\n');
    });

    test.each(
      firstRows(1, [
        [['old'], 'size=256k'],
        [['new'], 'size=256k'],
        [['old', 'new'], 'size=256k'],
        [['.'], 'size=256k'],
        [['old'], 'size=256k,nr_inodes=2'],
      ]),
    )('%j on a disk with %s leaves no partial file', async (names, limits) => {
      const { sh, copy, mount } = openCopyFixture(tools);
      mount(`-t tmpfs -o ${limits} none`, 'to');
      sh('seq 90000 | tee from/new >from/old; echo old >to/old');
      expect(await copy(way, names)).toMatch(noSpace);
      expect(sh('ls -A to; head -c 9 to/old')).toBe('old\nold\n');
    });

    test('a mounted file whose disk is full keeps its data', async () => {
      const { sh, copy, mount } = openCopyFixture(tools);
      sh('mkdir small; seq 90000 >from/f; touch to/f');
      mount('-t tmpfs -o size=256k none', 'small');
      sh('echo old >small/f');
      mount('--bind small/f', 'to/f');
      expect(await copy(way, ['f'])).toMatch(noSpace);
      expect(sh('ls -A to; head -c 9 to/f')).toBe('f\nold\n');
    });
  });

  test.each(['step', 'to_node'])('a killed %s leaves no partial file, and the next copy cleans up', async (way) => {
    const { sh, copy, program } = openCopyFixture(tools, 65534);
    sh('mkdir from/d to/d; seq 90000 >from/d/f; echo old >to/d/f; touch from/other; chown -R 65534 to');
    // The limit on the file size kills tar in the middle of the file.
    program('hooks/tar', 'PATH=${PATH#*:}; case $* in *" -x "*) ulimit -f 64; tar "$@"; kill -9 0 ;; esac; tar "$@"');
    expect(await copy(way, ['.'])).not.toBeNull();
    expect(sh('head -c 9 to/d/f')).toBe('old\n');
    expect(await copy(way, ['other'])).toBeNull();
    expect(sh('find to | sort')).toBe('to\nto/d\nto/d/f\nto/other\n');
  });
});

test.each(['to_node', 'from_node'])('%s keeps the old file if scp is cut off', async (way) => {
  const { at, sh, copy, program } = openCopyFixture('GNU');
  sh('seq 90000 >from/f; echo old >to/f');
  program('bin/scp', `ulimit -f 64; exec /usr/bin/scp -S ${at('bin/ssh')} "$@"`);
  expect(await copy(way, ['f'])).not.toBeNull();
  expect(sh('ls -A to; head -c 9 to/f')).toBe('f\nold\n');
});
