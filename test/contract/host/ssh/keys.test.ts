import { readdirSync, readFileSync, rmSync, statSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, describe, expect, it } from 'vitest';
import { ensureKeyPair } from '../../../../src/host/ssh/keys.ts';
import { createPrograms } from '../../../../src/host/system/exec.ts';
import { temporaryDirectory } from '../../../fakes/temporary-directory.ts';

const programs = createPrograms();
let directory = '';
let file = '';

beforeEach(() => {
  directory = temporaryDirectory('paddock keys, "ünïcode" $HOME ');
  file = join(directory, 'login');
});

describe('makeKeyPair', () => {
  it('makes a private ed25519 pair once and returns the same afterwards', async () => {
    const first = await ensureKeyPair(programs, file);
    const second = await ensureKeyPair(programs, file);
    expect(first).toEqual(second);
    expect(first).toMatchObject({
      ok: true,
      value: { publicKey: expect.stringMatching(/^ssh-ed25519 \S+$/) as string },
    });
    expect(statSync(file).mode & 0o777).toBe(0o600);
    expect(readdirSync(directory).toSorted()).toEqual(['login', 'login.pub']);
  });

  it('returns the same key to concurrent callers', async () => {
    const created = await Promise.all(Array.from({ length: 6 }, () => ensureKeyPair(programs, file)));
    expect(new Set(created.map((each) => JSON.stringify(each))).size).toBe(1);
    expect(created[0]?.ok).toBe(true);
    expect(readdirSync(directory).toSorted()).toEqual(['login', 'login.pub']);
  });

  it('derives a missing public key file', async () => {
    const created = await ensureKeyPair(programs, file);
    rmSync(`${file}.pub`);
    expect(await ensureKeyPair(programs, file)).toEqual(created);
    expect(readFileSync(`${file}.pub`, 'utf8')).toMatch(/^ssh-ed25519 \S+\n$/);
  });

  it('ignores a public key whose private key is missing', async () => {
    const first = await ensureKeyPair(programs, file);
    rmSync(file);
    const second = await ensureKeyPair(programs, file);
    expect(second).not.toEqual(first);
    expect(second).toMatchObject({ ok: true, value: { publicKey: readFileSync(`${file}.pub`, 'utf8').trim() } });
  });

  it('does not follow a symlink at the key path', async () => {
    const elsewhere = join(directory, 'elsewhere');
    writeFileSync(elsewhere, 'mine');
    symlinkSync(elsewhere, file);
    expect(await ensureKeyPair(programs, file)).toMatchObject({ ok: false, failures: [{ reason: 'foreign_file' }] });
    expect(readFileSync(elsewhere, 'utf8')).toBe('mine');
  });
});
