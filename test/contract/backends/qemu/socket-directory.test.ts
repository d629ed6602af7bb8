import { chmodSync, chownSync, mkdirSync, statSync, symlinkSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { temporaryHome } from '../../../fakes/temporary-home.ts';
import { needs } from '../../../setup/needs.ts';
import { ensureSocketDirectory } from '../../../../src/backends/process/runtime-files.ts';

const asRoot = process.getuid?.() === 0;
const stranger = 65_534;

function runtime(): { readonly base: string; readonly socket: string } {
  const base = temporaryHome('paddock-1000');
  return { base, socket: join(base, 'paddock/0a1b2c3d/00000000.qmp') };
}

function refused(path: string) {
  return { ok: false, failures: [{ reason: 'foreign_file', path, kind: 'directory of another user' }] };
}

describe('the socket directory', () => {
  it('is created private, with its parents, and may already exist', () => {
    const { base, socket } = runtime();
    const umask = process.umask(0);
    expect(ensureSocketDirectory(socket).ok).toBe(true);
    process.umask(umask);
    for (const folder of [base, dirname(dirname(socket)), dirname(socket)])
      expect(statSync(folder).mode & 0o777).toBe(0o700);
    expect(ensureSocketDirectory(socket).ok).toBe(true);
  });

  it('may be inside a sticky directory such as /tmp', () => {
    const { base, socket } = runtime();
    mkdirSync(base);
    chmodSync(base, 0o1777);
    expect(ensureSocketDirectory(socket).ok).toBe(true);
  });

  it('is rejected if other users can write to it', () => {
    const { base, socket } = runtime();
    mkdirSync(join(base, 'paddock'), { recursive: true });
    chmodSync(join(base, 'paddock'), 0o777);
    expect(ensureSocketDirectory(socket)).toEqual(refused(join(base, 'paddock')));
    chmodSync(join(base, 'paddock'), 0o700);
    chmodSync(base, 0o777);
    expect(ensureSocketDirectory(socket)).toEqual(refused(base));
  });

  it('is rejected if it is a symlink', () => {
    const { base, socket } = runtime();
    mkdirSync(join(base, 'paddock'), { recursive: true });
    mkdirSync(join(base, 'elsewhere'));
    symlinkSync(join(base, 'elsewhere'), dirname(socket));
    expect(ensureSocketDirectory(socket)).toEqual(refused(dirname(socket)));
  });

  it('is rejected under a directory owned by another user (requires root)', needs('root', asRoot), () => {
    const { base, socket } = runtime();
    mkdirSync(base);
    chownSync(base, stranger, stranger);
    expect(ensureSocketDirectory(socket)).toEqual(refused(base));
    chownSync(base, 0, 0);
    chownSync(join(base, 'paddock'), stranger, stranger);
    expect(ensureSocketDirectory(socket)).toEqual(refused(join(base, 'paddock')));
  });
});
