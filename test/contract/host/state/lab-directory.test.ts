import {
  existsSync,
  linkSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { describe, expect, it } from 'vitest';
import type { ActionOf } from '../../../../src/core/plan/actions.ts';
import type { Running } from '../../../../src/core/state/permits.ts';
import { createLabDirectory } from '../../../../src/host/state/lab-directory.ts';
import { createLayout } from '../../../../src/host/state/layout.ts';
import { testUuid } from '../../../fakes/model-document.ts';
import { temporaryHome } from '../../../fakes/temporary-home.ts';

const mebibyte = 1024 * 1024;

const stillOwned = () => Promise.resolve({ ok: true, value: undefined });

function erase(path: string) {
  const action: unknown = { kind: 'erase_home', node: '', uuid: testUuid(1), stillOwned };
  return home(path).erase(action as Running<ActionOf<'erase_home'>>);
}

function home(path: string) {
  const layout = createLayout({
    env: { XDG_RUNTIME_DIR: join(path, '../run') },
    home: path,
    cwd: null,
    uid: process.getuid?.() ?? 0,
  });
  if (!layout.ok) throw new Error('no layout');
  mkdirSync(dirname(layout.value.sockets(testUuid(1)).monitor), { recursive: true });
  return createLabDirectory(layout.value);
}

function write(path: string, text = 'x'): void {
  mkdirSync(join(path, '..'), { recursive: true });
  writeFileSync(path, text);
}

function destroyedLab(): string {
  const path = temporaryHome();
  for (const file of [
    'keys/login',
    'keys/login.pub',
    'keys/known_hosts',
    'keys/known_hosts.old',
    `keys/host-${testUuid(1)}`,
    `operations/${testUuid(2)}/operation.json`,
    'operations/order',
    'state/0000000009.json',
  ]) {
    write(join(path, file));
  }
  for (const directory of ['nodes', 'disks', 'waiting/3.lock']) mkdirSync(join(path, directory), { recursive: true });
  return path;
}

describe('listNodeDirectories', () => {
  it('lists node directories, or nothing if the lab directory is missing', async () => {
    const path = temporaryHome();
    expect(await home(path).listNodeDirectories()).toEqual({ ok: true, value: [] });
    for (const name of ['b', 'a']) mkdirSync(join(path, 'nodes', name), { recursive: true });
    const record = {
      ...{ format: 1, uuid: testUuid(7), name: 'meta', deploymentId: testUuid(9) },
      disks: { data: testUuid(8), odd: 'no UUID' },
    };
    write(join(path, 'nodes/b/node.json'), JSON.stringify(record));
    symlinkSync(join(path, 'nodes/b'), join(path, 'nodes/c'));
    expect(await home(path).listNodeDirectories()).toEqual({
      ok: true,
      value: [
        { name: 'a', identity: null, fallbackName: null, hasRun: false },
        {
          name: 'b',
          identity: { name: 'meta', uuid: testUuid(7), deploymentId: testUuid(9), disks: [testUuid(8)] },
          fallbackName: null,
          hasRun: false,
        },
        { name: 'c', identity: null, fallbackName: null, hasRun: false },
      ],
    });
  });

  it('identifies a non-empty directory by its name if node.json is missing or damaged', async () => {
    const path = temporaryHome();
    write(join(path, 'nodes/a-b-0000000a/node.json'), '{"format": 1, "na');
    write(join(path, 'nodes/c-0000000b/root.qcow2'));
    write(join(path, 'nodes/other/root.qcow2'));
    mkdirSync(join(path, 'nodes/d-0000000c'));
    expect(await home(path).listNodeDirectories()).toEqual({
      ok: true,
      value: [
        { name: 'a-b-0000000a', identity: null, fallbackName: 'a-b', hasRun: false },
        { name: 'c-0000000b', identity: null, fallbackName: 'c', hasRun: false },
        { name: 'd-0000000c', identity: null, fallbackName: null, hasRun: false },
        { name: 'other', identity: null, fallbackName: null, hasRun: false },
      ],
    });
  });
});

describe('erase', () => {
  it('deletes everything except the state', async () => {
    const path = destroyedLab();
    expect(await erase(path)).toEqual({ ok: true, value: undefined });
    expect([readdirSync(path), readdirSync(join(path, '../run/paddock'))]).toEqual([['state'], []]);
  });

  it('reports no blockers besides the recorded directories and disks', async () => {
    const path = destroyedLab();
    for (const file of ['nodes/meta-1/node.json', 'disks/d.qcow2']) write(join(path, file));
    expect((await home(path).checkErasable(['nodes/meta-1', 'disks/d.qcow2'])).ok).toBe(true);
    expect(await home(path).checkErasable([])).toMatchObject({
      failures: [{ names: ['meta-1'] }, { names: ['d.qcow2'] }],
    });
  });

  it('does nothing if the lab directory is missing', async () => {
    expect(await erase(temporaryHome())).toEqual({ ok: true, value: undefined });
  });

  it.each([
    ['keys', 'id_rsa'],
    ['disks', 'mine.qcow2'],
    ['nodes', 'forgotten'],
    [`operations/${testUuid(2)}`, 'notes.txt'],
  ])('deletes nothing if there is an unknown entry in %s', async (directory, name) => {
    const path = destroyedLab();
    write(join(path, directory, name), 'mine');
    expect(await erase(path)).toEqual({
      ok: false,
      failures: [{ reason: 'unknown_file', folder: join(path, directory), names: [name], stays: 'home' }],
    });
    expect(await home(path).checkErasable([])).toEqual({
      ok: false,
      failures: [{ reason: 'unknown_file', folder: join(path, directory), names: [name], stays: 'everything' }],
    });
    expect([existsSync(join(path, 'keys/login')), readFileSync(join(path, directory, name), 'utf8')]).toEqual([
      true,
      'mine',
    ]);
  });

  it('does not follow a symlink in place of a directory', async () => {
    const [path, other] = [temporaryHome(), temporaryHome()];
    write(join(other, 'login'), 'precious');
    mkdirSync(path);
    symlinkSync(other, join(path, 'keys'));
    expect(await erase(path)).toMatchObject({ ok: false, failures: [{ reason: 'foreign_file', kind: 'symlink' }] });
    expect(readFileSync(join(other, 'login'), 'utf8')).toBe('precious');
  });
});

describe('listUnknownFiles', () => {
  it('lists only the foreign entries of an erased lab directory', async () => {
    const path = destroyedLab();
    for (const name of ['0000000007.schema-1.json', '.reserve-1']) write(join(path, 'state', name));
    expect(await home(path).listUnknownFiles()).toEqual([]);
    for (const file of ['waiting/mine', 'notes.txt', 'state/copy.json']) write(join(path, file));
    expect((await home(path).checkErasable([])).ok).toBe(true);
    expect((await erase(path)).ok).toBe(true);
    expect(await home(path).listUnknownFiles()).toEqual(['notes.txt', 'state/copy.json', 'waiting/mine']);
    expect(await home(join(path, 'absent')).listUnknownFiles()).toEqual([]);
  });
});

describe('truncateLogs', () => {
  it('truncates a long log in place to its last lines', async () => {
    const path = temporaryHome();
    const log = join(path, 'nodes/meta-00000000/serial.log');
    write(log, `${`${'a'.repeat(99)}\n`.repeat(90_000)}the end\n`);
    write(join(path, 'nodes/meta-00000000/qemu.log'), 'short');
    const inode = statSync(log).ino;
    expect(await home(path).truncateLogs(['nodes/meta-00000000'])).toEqual({ ok: true, value: undefined });
    const kept = readFileSync(log, 'utf8');
    expect([statSync(log).ino, kept.length <= 2 * mebibyte, kept.length > mebibyte]).toEqual([inode, true, true]);
    expect([kept.startsWith('a'.repeat(99)), kept.endsWith('a\nthe end\n')]).toEqual([true, true]);
    expect(readFileSync(join(path, 'nodes/meta-00000000/qemu.log'), 'utf8')).toBe('short');
  });

  it.each(['nodes', 'nodes/meta-00000000', 'nodes/meta-00000000/serial.log'])(
    'follows no link at %s, and skips a log with a hard link',
    async (linked) => {
      const [path, other] = [temporaryHome(), temporaryHome()];
      const log = join(other, 'nodes/meta-00000000/serial.log');
      write(log, 'b'.repeat(9 * mebibyte));
      mkdirSync(dirname(join(path, linked)), { recursive: true });
      symlinkSync(join(other, linked), join(path, linked));
      const failures = [{ reason: 'foreign_file', path: join(path, linked), kind: 'symlink' }];
      expect(await home(path).truncateLogs(['nodes/meta-00000000'])).toMatchObject({ ok: false, failures });
      linkSync(log, join(other, 'hard link'));
      expect((await home(other).truncateLogs(['nodes/meta-00000000'])).ok).toBe(false);
      expect(statSync(log).size).toBe(9 * mebibyte);
    },
  );

  it('checks only recorded directories and silently skips the rest', async () => {
    const path = temporaryHome();
    const log = join(path, 'nodes/ext/serial.log');
    write(log, 'b'.repeat(9 * mebibyte));
    write(join(path, 'nodes/mine'));
    expect(await home(path).truncateLogs(['nodes/meta-00000000'])).toEqual({ ok: true, value: undefined });
    expect(statSync(log).size).toBe(9 * mebibyte);
  });
});

describe('a path in the lab directory', () => {
  it('is recognized by its resolved location', async () => {
    const path = temporaryHome();
    mkdirSync(join(path, 'disks'), { recursive: true });
    const outside = temporaryHome();
    mkdirSync(outside, { recursive: true });
    symlinkSync(join(path, 'disks'), join(outside, 'link'));
    symlinkSync(path, join(outside, 'home'));
    symlinkSync(outside, join(path, 'away'));
    writeFileSync(join(path, 'disks', 'there'), '');
    symlinkSync(join(path, 'disks', 'there'), join(outside, 'there'));
    const reported = await Promise.all(
      [
        ...[join(path, 'x'), join(path, 'disks', 'x'), join(outside, 'link', 'x'), join(outside, 'home', 'x')],
        ...[join(outside, 'x'), join(path, 'away', 'x'), `${path}-beside/x`, join(path, 'nowhere', 'x')],
        ...[path, join(path, 'disks'), join(outside, 'link'), join(outside, 'there'), outside],
      ].map((file) => home(path).contains(file)),
    );
    expect(reported.slice(0, 8)).toEqual([true, true, true, true, false, false, false, false]);
    expect(reported.slice(8)).toEqual([true, true, true, true, false]);
  });
});
