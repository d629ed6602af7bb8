import { chmodSync, mkdirSync, statSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { describeFailure } from '../../../../src/core/errors/catalog.ts';
import { checkLabDirectory } from '../../../../src/host/state/layout.ts';
import { system } from '../../../../src/host/system/platform.ts';
import { temporaryHome } from '../../../fakes/temporary-home.ts';
import { needs } from '../../../setup/needs.ts';

const uid = process.getuid?.() ?? 0;

function directory(): string {
  const created = temporaryHome();
  mkdirSync(created, { recursive: true });
  return created;
}

/** Returns the problem with the lab directory and the path that causes it. */
function fault(home: string, asUid = uid): readonly [string, string] | null {
  const checked = checkLabDirectory(home, asUid);
  if (checked.ok) return null;
  const [found] = checked.failures;
  if (found?.reason !== 'home_unusable') throw new Error(JSON.stringify(checked));
  return [found.problem.kind, found.part];
}

describe('the lab directory', () => {
  it('may be owned by the user, not yet created, or reached through a symlink', () => {
    const base = directory();
    mkdirSync(join(base, 'real'));
    symlinkSync('real', join(base, 'link'));
    for (const home of [base, join(base, 'new'), join(base, 'new', 'deep'), join(base, 'link'), join(base, 'link/x')]) {
      expect(fault(home)).toBeNull();
    }
  });

  it('must not be new on a Windows drive, also through a symlink', () => {
    const [drive, linux] = [directory(), directory()];
    const spy = vi.spyOn(system, 'isOnWindowsDrive').mockImplementation((path) => path.startsWith(drive));
    onTestFinished(() => spy.mockRestore());
    symlinkSync(drive, join(linux, 'link'));
    mkdirSync(join(drive, 'old', 'state'), { recursive: true });
    expect(fault(drive)).toEqual(['windows_drive', drive]);
    expect(fault(join(drive, 'new', 'lab'))).toEqual(['windows_drive', drive]);
    expect(fault(join(linux, 'link', 'lab'))).toEqual(['windows_drive', join(linux, 'link')]);
    expect([fault(join(drive, 'old')), fault(join(linux, 'lab'))]).toEqual([null, null]);
  });

  it('must not be a file or lie under a file', () => {
    const file = join(directory(), 'file');
    writeFileSync(file, '');
    expect(fault(file)).toEqual(['not_a_directory', file]);
    expect(fault(join(file, 'a', 'b'))).toEqual(['not_a_directory', file]);
  });

  it('must not be or lie under a dangling or circular symlink', () => {
    const [dangling, circle] = ['dangling', 'circle'].map((name) => join(directory(), name)) as [string, string];
    symlinkSync('nowhere', dangling);
    symlinkSync('circle', circle);
    expect(fault(dangling)).toEqual(['dangling_link', dangling]);
    expect(fault(join(dangling, 'a'))).toEqual(['dangling_link', dangling]);
    expect(fault(circle)?.[0]).toBe('symlink_loop');
  });

  it('must not belong to another user, even when running as root', () => {
    const home = directory();
    expect(fault(home, uid + 1)).toEqual(['wrong_owner', home]);
    expect(fault(join(home, 'new'), uid + 1)).toBeNull();
  });

  it('must be accessible', { tags: ['optional'], ...needs('an ordinary user', uid !== 0) }, () => {
    const home = directory();
    chmodSync(home, 0o000);
    expect(fault(join(home, 'a'))).toEqual(['no_access', home]);
    chmodSync(home, 0o700);
  });

  it.runIf(process.platform === 'linux')('must not be on a kernel pseudo file system', () => {
    expect(fault('/proc/paddock')).toEqual(['virtual_file_system', '/proc']);
    expect(fault('/sys/paddock/home')).toEqual(['virtual_file_system', '/sys']);
    expect(fault('/proc/self', statSync('/proc/self').uid)).toEqual(['virtual_file_system', '/proc/self']);
  });

  it('must have a path that all tools accept, and an invalid path is not echoed', () => {
    for (const home of [`/tmp/${'abc/'.repeat(1000)}x`, `/tmp/${'n'.repeat(256)}`]) {
      const checked = checkLabDirectory(home, uid);
      if (checked.ok) throw new Error('taken');
      expect(checked.failures).toMatchObject([{ problem: { kind: 'too_long' } }]);
      expect(describeFailure(checked.failures[0]!).message.length).toBeLessThan(250);
    }
    expect(fault(`/tmp/${'n'.repeat(255)}`)).toBeNull();
  });
});
