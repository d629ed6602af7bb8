import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { temporaryDirectory } from '../../fakes/temporary-directory.ts';
import { needs } from '../../setup/needs.ts';
import { shippedScripts } from './script-fixture.ts';

const hasTools = ['systemd-tmpfiles', 'getfacl'].every((tool) => spawnSync(tool, ['--version']).status === 0);

/** The journal has the modes that journald gives it, and the real systemd-tmpfiles sets the ACL. */
function openGuest(uid: number, hasSystemd = true) {
  const root = temporaryDirectory('paddock-journal-');
  const journals = join(root, 'journal');
  const stamps = join(root, 'paddock');
  const addFile = (machine: string, name: string): string => {
    mkdirSync(join(journals, machine), { recursive: true, mode: 0o750 });
    writeFileSync(join(journals, machine, name), '', { mode: 0o640 });
    return join(journals, machine, name);
  };
  const script = `. "$0/set-up-low-uid.sh"
has_systemd() { ${hasSystemd}; }
find_account() { REPLY='${uid}:20 /home/dev'; }
grant_journal_access dev "$1" "$2"`;
  const setUp = () => execFileSync('sh', ['-uc', script, shippedScripts, journals, stamps]);
  const access = (path: string): string | undefined =>
    new RegExp(String.raw`^user:${uid}:.*#effective:(\S+)`, 'mu').exec(
      execFileSync('getfacl', ['-nep', path], { encoding: 'utf8' }),
    )?.[1];
  return { journals, stamps, addFile, setUp, access };
}

describe('the system journal', needs('systemd-tmpfiles and getfacl', hasTools), () => {
  test.each([88, 501, 999])('is readable for uid %i, also after a rotation and with a new machine ID', (uid) => {
    const { journals, addFile, setUp, access } = openGuest(uid);
    const files = ['system.journal', 'system@1.journal', 'system@2.journal~'].map((name) => addFile('a', name));
    setUp();
    files.push(addFile('a', 'system@3.journal'), addFile('b', 'system.journal'));
    expect(files.map(access)).toEqual(files.map(() => 'r--'));
    expect(['', 'a', 'b'].map((name) => access(join(journals, name)))).toEqual(['r-x', 'r-x', 'r-x']);
  });

  test('stays closed after the user has removed the ACL', () => {
    const { journals, addFile, setUp, access } = openGuest(501);
    const file = addFile('a', 'system.journal');
    setUp();
    execFileSync('setfacl', ['-Rb', journals]);
    setUp();
    expect(access(file)).toBeUndefined();
  });

  test('becomes readable at the first setup after it has become persistent', () => {
    const { addFile, setUp, access } = openGuest(501);
    setUp();
    const file = addFile('a', 'system.journal');
    setUp();
    expect(access(file)).toBe('r--');
  });

  test.each([
    [1000, true],
    [501, false],
  ])('is left alone for uid %i if systemd runs: %s', (uid, hasSystemd) => {
    const { stamps, addFile, setUp, access } = openGuest(uid, hasSystemd);
    const file = addFile('a', 'system.journal');
    setUp();
    expect([access(file), existsSync(stamps)]).toEqual([undefined, false]);
  });
});
