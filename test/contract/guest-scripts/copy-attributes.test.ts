/** @module-tag root */
import { writeFileSync } from 'node:fs';
import { describe, expect, test } from 'vitest';
import { describeFailures } from '../../../src/core/errors/catalog.ts';
import { failure } from '../../../src/core/errors/result.ts';
import { packed } from '../host/provision/packed.ts';
import { openCopyFixture, toolSetNames } from './copy-fixture.ts';
import { copyLaunch } from './copy-launch.ts';

/** The SFTP server needs an account. */
const user = 1;
const ways = ['step', 'to_node', 'from_node'];

describe.each(toolSetNames)('with %s', (tools) => {
  describe.each(tools === 'GNU' ? ways : ways.slice(0, 2))('%s', (way) => {
    test('a tree with many directories and unusual names arrives twice', async () => {
      const { sh, copy } = openCopyFixture(tools);
      const names = String.raw`-n 'a b' "q'\"" '$x' '\n' '*' .dot ..dots é "$(printf 'a\nb')" %s $(printf %0255d 0)`;
      const latin1 = way === 'step' ? '' : String.raw`"$(printf '\351\201')"`;
      for (const text of ['first', 'second']) {
        sh(`cd from; for n in ${names} ${latin1}; do mkdir -p "./$n/empty"; echo ${text} >"./$n/$n"; done`);
        expect(await copy(way, ['.'])).toBeNull();
        expect(sh('diff -r from to || :')).toBe('');
      }
    });

    test.each([
      [[['own', 'link', 'dangling', 'hard', 'bound', 'null']]],
      [[['own'], ['link'], ['dangling'], ['hard'], ['bound'], ['null']]],
    ])('the files %j keep their attributes and links', async (copies) => {
      const { sh, copy, mount } = openCopyFixture(tools);
      sh(`for n in ${copies.flat().join(' ')}; do echo new >from/$n; done; cd to; mkdir sub
          echo older | tee own sub/real hard under bound; chown 12:34 own sub/real; chmod 660 own sub/real
          ln -s sub/real link; ln -s sub/missing dangling; ln hard twin; mknod null c 1 3`);
      mount('--bind to/under', 'to/bound');
      for (const names of copies) expect(await copy(way, names)).toBeNull();
      expect(sh('cd to; cat own sub/real sub/missing hard under')).toBe('new\n'.repeat(5));
      expect(sh('cat to/twin')).toBe(way === 'step' ? 'older\n' : 'new\n');
      expect(sh('cd to; stat -c "%a %u:%g" own sub/real; find . -name ".p*" -o -type c')).toBe(
        '660 12:34\n660 12:34\n./null\n',
      );
    });

    test('new files inherit the group and the default ACL of their own directory', async () => {
      const { sh, copy } = openCopyFixture(tools);
      sh(`mkdir -p from/group/new from/acl from/plain to/group to/acl to/plain
        cd from; touch f group/f group/new/f acl/f plain/f; cd ../to
        chgrp 34 group; chgrp 35 .; chmod g+s . group; setfacl -dm u:12:r acl; setfacl -dm u:13:r .`);
      expect([await copy(way, ['f']), sh('stat -c %g to/f')]).toEqual([null, '35\n']);
      expect(await copy(way, ['.'])).toBeNull();
      expect(sh('cd to; stat -c %g f group/f group/new/f plain/f')).toBe('35\n34\n34\n0\n');
      expect(sh('cd to; getfacl -n f acl/f plain/f').match(/user:\d+/gu)).toEqual(['user:13', 'user:12']);
    });
  });

  describe.each(ways.slice(0, 2))('%s', (way) => {
    test('a directory replaces files and links, and follows a link to a directory', async () => {
      const { sh, copy } = openCopyFixture(tools, user);
      sh(`mkdir from/d to/real; cd from; echo new | tee link hard d/f; ln hard d/same; ln -s ./x/./y symbolic; cd ../to
        echo old | tee hard symbolic; chmod 600 hard; ln hard twin; ln -s twin link; ln -s real d; chown ${user} real`);
      expect(await copy(way, ['.'])).toBeNull();
      expect(sh('cd to; cat link hard real/f twin; stat -c "%a %u %h" hard; readlink symbolic')).toBe(
        `new\nnew\nnew\nold\n644 ${user} 2\n./x/./y\n`,
      );
    });

    test.each(['chown 0 to', ':'])("another user's file is written only if it is writable, after %s", async (setup) => {
      const { sh, copy } = openCopyFixture(tools, user);
      sh(`echo new | tee from/f from/closed; echo older | tee to/f to/closed; chmod 666 to/f; ${setup}`);
      expect(await copy(way, ['closed', 'f'])).toContain('Permission denied');
      expect(sh('cd to; ls -A; cat closed f; stat -c "%a %u" f')).toBe('closed\nf\nolder\nnew\n666 0\n');
    });

    test.each(way === 'step' ? [false] : [false, true])(
      'existing directories keep their modes and pass on their group, with preserve: %s',
      async (preserve) => {
        const { sh, copy } = openCopyFixture(tools, user);
        sh(`mkdir from/own from/other to/own to/other; touch from/f from/own/f from/other/f
          chown 0:34 to to/other; chown ${user}:34 to/own; chmod 2777 to to/*`);
        expect(await copy(way, ['.'], { preserve })).toBeNull();
        expect(sh('cd to; stat -c %a . own other; stat -c %g f */f')).toBe('2777\n'.repeat(3) + '34\n'.repeat(3));
      },
    );

    test.each(['touch from/x/f', ':'])('a directory does not replace a file, after %s', async (setup) => {
      const { sh, copy } = openCopyFixture(tools, user);
      sh(`mkdir from/x; ${setup}; echo old >to/x`);
      expect(await copy(way, ['.'])).toMatch(/\bx\b/u);
      expect(sh('ls -A to; cat to/x')).toBe('x\nold\n');
    });

    test('new directories get the modes of their sources, and an empty directory that existed keeps its own', async () => {
      const { sh, copy } = openCopyFixture(tools);
      sh(
        `mkdir -m 700 from/a from/old; mkdir -m 750 from/a/b; mkdir -m 711 to/old; touch from/a/f from/a/b/f from/old/f`,
      );
      expect(await copy(way, ['.'])).toBeNull();
      expect(sh('diff -r from to; cd to; stat -c %a a a/b old')).toBe('700\n750\n711\n');
    });

    test('a writable directory below an unwritable destination is filled', async () => {
      const { sh, copy } = openCopyFixture(tools, user);
      sh(`mkdir from/d to/d; echo new >from/d/f; chown 0 to; chown ${user} to/d`);
      expect(await copy(way, ['.'])).toBeNull();
      expect(sh('ls -A to/d; cat to/d/f')).toBe('f\nnew\n');
    });
  });

  test('a download keeps the files that it could read', async () => {
    const { sh, copy } = openCopyFixture(tools, user);
    sh('mkdir from/d; echo new | tee from/d/a from/d/secret from/d/z; chmod 600 from/d/secret');
    expect(await copy('from_node', ['d'])).toContain('Permission denied');
    expect(sh('ls -A to/d; cat to/d/*')).toBe('a\nz\nnew\nnew\n');
  });
});

test.each(ways)('%s keeps the ACL of a file', async (way) => {
  const { sh, copy } = openCopyFixture('GNU');
  const before = sh('echo new >from/f; touch to/f; setfacl -m u:12:rw to/f; getfacl to/f');
  expect(await copy(way, ['f'])).toBeNull();
  expect(sh('getfacl to/f; cat to/f')).toBe(`${before}new\n`);
});

test.each([
  ['to_node', 'tar'],
  ['to_node', 'bsdtar'],
  ['from_node', 'tar'],
])('%s with %s preserves times and modes, also of read-only directories', async (way, tar) => {
  const { sh, copy, program } = openCopyFixture('GNU', user);
  program('bin/tar', `exec /usr/bin/${tar} "$@"`);
  sh(`touch to/f; chown ${user}:${user} to/f; cd from; mkdir -p d/closed/sub; echo new | tee f d/f d/closed/f d/closed/sub/f
    ln d/f d/closed/twin; chmod 775 f d/f; chmod 555 d/closed; find . -exec touch -d 2001-01-01 {} +`);
  const list = (side) => sh(`cd ${side}; find . -mindepth 1 -printf '%p %m %TY\\n' | sort`);
  expect(await copy(way, ['d', 'f'], { preserve: true })).toBeNull();
  expect(list('to')).toBe(list('from'));
});

test.each([
  ['ln -s missing link', true],
  ['mkdir d; ln -s d link', true],
  ['touch closed; chmod 600 closed', false],
])('only a link makes a failed download suggest tar: %s', async (setup, suggestsTar) => {
  const { sh, copy } = openCopyFixture('GNU', user);
  sh(`cd from; ${setup}`);
  const output = await copy('from_node', ['.']);
  const message = describeFailures([failure('copy_failed', { node: 'db', exitStatus: 1, output })]);
  expect(message.includes('tar -x'), message).toBe(suggestsTar);
});

test('GNU tar fills a read-only directory again', async () => {
  const { sh, copy } = openCopyFixture('GNU', user);
  for (const text of ['first', 'second']) {
    sh(`mkdir -p from/closed; echo ${text} >from/closed/f; chmod 555 from/closed`);
    expect(await copy('to_node', ['.'], { preserve: true })).toBeNull();
    expect(sh('cd to/closed; ls -A; cat f; stat -c %a .')).toBe(`f\n${text}\n555\n`);
  }
});

test('a download of a parent directory copies its contents', async () => {
  const { sh, copy } = openCopyFixture('GNU');
  sh('mkdir from/d; echo new >from/f');
  expect([await copy('from_node', ['d/..']), sh('diff -r from to || :')]).toEqual([null, '']);
});

test('several nodes copy the same payload into one directory', async () => {
  const { at, sh } = openCopyFixture('BusyBox');
  sh('for n in $(seq 20); do mkdir from/$n; seq 9000 >from/$n/f; done');
  const tree = { path: at('from'), source: 'contents', excluded: [], to: 'to' };
  writeFileSync(at('steps/payload'), await packed(tree));
  writeFileSync(at('launch'), copyLaunch(tree));
  const node = `{ bin/guest sh launch ${at('steps/payload')} '\n' || echo failed; } & `;
  expect(sh(`${node.repeat(3)} wait; diff -r from to || :`)).toBe('');
});
