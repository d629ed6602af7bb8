import { linkSync, mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { fileKind, removeIfKind } from '../../../../src/host/files/fs.ts';
import { ensureKeyPair, pinHostKeys } from '../../../../src/host/ssh/keys.ts';
import { createPrograms } from '../../../../src/host/system/exec.ts';
import { temporaryHome } from '../../../fakes/temporary-home.ts';

function directory(): string {
  const path = temporaryHome();
  mkdirSync(path);
  return path;
}

/** Simulates a crash between linking the final name and unlinking the temporary name. */
function simulateInterruptedWrite(path: string, bytes: string): void {
  writeFileSync(`${path}.new`, bytes);
  linkSync(`${path}.new`, path);
}

describe('a file from an interrupted atomic write', () => {
  it('is recognized under both names and can be removed', async () => {
    const file = join(directory(), 'login');
    simulateInterruptedWrite(file, 'key');
    expect([await fileKind(file), await fileKind(`${file}.new`)]).toEqual(['file', 'file']);
    expect(await removeIfKind(file, 'file')).toMatchObject({ ok: true });
    expect(await removeIfKind(`${file}.new`, 'file')).toMatchObject({ ok: true });
  });

  it('is treated as foreign if its second link has an unexpected name', async () => {
    const file = join(directory(), 'login');
    writeFileSync(file, 'key');
    linkSync(file, `${file}.backup`);
    expect(await fileKind(file)).toBe('hard-linked file');
    writeFileSync(`${file}.new`, 'another file');
    expect(await fileKind(file)).toBe('hard-linked file');
  });

  it('is repaired when the same key is created again', async () => {
    const home = directory();
    const file = join(home, 'login');
    const created = await ensureKeyPair(createPrograms(), file);
    linkSync(file, `${file}.new`);
    writeFileSync(`${file}.pub.new`, 'half');
    expect(await ensureKeyPair(createPrograms(), file)).toEqual(created);
    expect(readdirSync(home).sort()).toEqual(['login', 'login.pub']);
  });

  it('is also cleaned up when host keys are pinned', async () => {
    const home = directory();
    expect(await pinHostKeys(home, [])).toMatchObject({ ok: true });
    linkSync(join(home, 'known_hosts'), join(home, 'known_hosts.new'));
    expect(await pinHostKeys(home, [])).toMatchObject({ ok: true });
    expect(readdirSync(home)).toEqual(['known_hosts']);
  });
});
