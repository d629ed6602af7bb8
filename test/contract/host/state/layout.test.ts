import { userInfo } from 'node:os';
import { mkdirSync, rmSync, symlinkSync } from 'node:fs';
import { basename, dirname } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { darwin } from '../../../../src/host/system/darwin.ts';
import { createLayout, type LayoutOptions } from '../../../../src/host/state/layout.ts';
import { testUuid } from '../../../fakes/model-document.ts';
import { temporaryHome } from '../../../fakes/temporary-home.ts';

function layout(options: Partial<LayoutOptions> = {}) {
  const created = createLayout({ env: { HOME: '/home/ann' }, home: null, cwd: '/work', uid: 1000, ...options });
  if (!created.ok) throw new Error(JSON.stringify(created.failures));
  return created.value;
}

describe('the layout', () => {
  it('has no lab by default, and a cache in the home directory of the user', () => {
    expect(layout()).toMatchObject({ home: '/home/ann/.paddock-labs/.none', cache: '/home/ann/.cache/paddock' });
  });

  it.each([
    ['--home before PADDOCK_HOME', { home: '/a', env: { PADDOCK_HOME: '/b' } }, '/a'],
    ['PADDOCK_HOME', { env: { PADDOCK_HOME: '/b', HOME: '/home/ann' } }, '/b'],
    [
      'the default for an empty variable',
      { env: { PADDOCK_HOME: '', HOME: '/home/ann' } },
      '/home/ann/.paddock-labs/.none',
    ],
    ['the default for an empty HOME', { env: { HOME: '' } }, `${userInfo().homedir}/.paddock-labs/.none`],
    ['a lab path relative to the working directory', { home: 'lab' }, '/work/lab'],
    ['spaces, commas, quotes and other letters', { home: '/a b,c\'d"é' }, '/a b,c\'d"é'],
  ])('uses %s', (_, options, home) => {
    expect(layout(options).home).toBe(home);
  });

  it.each([
    ['PADDOCK_CACHE', { PADDOCK_CACHE: '/c', XDG_CACHE_HOME: '/x', HOME: '/h' }, '/c'],
    ['XDG_CACHE_HOME', { XDG_CACHE_HOME: '/x', HOME: '/h' }, '/x/paddock'],
    ['no relative XDG_CACHE_HOME', { XDG_CACHE_HOME: 'x', HOME: '/h' }, '/h/.cache/paddock'],
  ])('uses %s for the cache', (_, env, cache) => {
    expect(layout({ env }).cache).toBe(cache);
  });

  it('needs the working directory only for a relative lab path', () => {
    expect(layout({ cwd: null }).home).toBe('/home/ann/.paddock-labs/.none');
    expect(createLayout({ env: { HOME: '/h' }, home: 'lab', cwd: null, uid: 0 })).toMatchObject({
      ok: false,
      failures: [{ reason: 'file_error' }],
    });
  });

  it('makes recorded paths absolute', () => {
    const paths = layout();
    expect(paths.absolute('disks/x.qcow2')).toBe('/home/ann/.paddock-labs/.none/disks/x.qcow2');
  });

  it('keeps socket paths short for any lab path', () => {
    const sockets = layout({ home: `/${'long/'.repeat(50)}` }).sockets(testUuid(1));
    for (const path of Object.values(sockets) as readonly string[]) {
      expect(path).toMatch(/^\/tmp\/paddock-1000\/paddock\/[0-9a-f]{8}\/00000000\.[a-z]+$/);
      expect(Buffer.byteLength(path)).toBeLessThan(darwin.socketPathLimit);
    }
    expect(new Set(Object.values(sockets)).size).toBe(5);
  });

  it.each(['/run/user/1000', '/run/user/1000/'])('creates no sockets in %s, which is deleted at logout', (session) => {
    const env = { HOME: '/h', XDG_RUNTIME_DIR: session };
    expect(layout({ env }).sockets(testUuid(1)).monitor).toMatch(/^\/tmp\/paddock-1000\/paddock\/[0-9a-f]{8}\//);
  });

  it('gives each lab separate sockets in the requested runtime directory', () => {
    const env = { HOME: '/h', XDG_RUNTIME_DIR: '/run/own/1000' };
    const [one, two] = ['/a', '/b'].map((home) => dirname(layout({ env, home }).sockets(testUuid(1)).monitor));
    expect(one).toMatch(/^\/run\/own\/1000\/paddock\/[0-9a-f]{8}$/);
    expect(one).not.toBe(two);
  });

  it('ignores a runtime directory inherited from another user through su', () => {
    const runtime = temporaryHome('runtime');
    mkdirSync(runtime, { recursive: true });
    const monitor = (uid: number) =>
      layout({ uid, env: { HOME: '/h', XDG_RUNTIME_DIR: runtime } }).sockets(testUuid(1)).monitor;
    const owner = process.getuid?.() ?? 0;
    expect(monitor(owner).startsWith(`${runtime}/paddock/`)).toBe(true);
    expect(monitor(owner + 1).startsWith(`/tmp/paddock-${owner + 1}/paddock/`)).toBe(true);
  });

  it('uses the same sockets for a lab reached through a symlink', () => {
    const real = temporaryHome();
    mkdirSync(real);
    symlinkSync(real, `${real}-link`);
    expect(layout({ home: `${real}-link/lab` }).sockets(testUuid(1))).toEqual(
      layout({ home: `${real}/lab` }).sockets(testUuid(1)),
    );
  });

  it('finds sockets from another login but not from another user', () => {
    const uid = process.getuid?.() ?? 0;
    const home = temporaryHome();
    const [session, other] = [temporaryHome('session'), temporaryHome('other')];
    const from = (runtime: string | undefined, user = uid) =>
      dirname(layout({ home, uid: user, env: { HOME: '/h', XDG_RUNTIME_DIR: runtime } }).sockets(testUuid(1)).monitor);
    const fallback = from(undefined);
    onTestFinished(() => {
      rmSync(fallback, { recursive: true, force: true });
    });
    mkdirSync(fallback, { recursive: true });
    expect([from(session), from(other)]).toEqual([fallback, fallback]);
    expect(from(session, uid + 1)).toBe(`${session}/paddock/${basename(fallback)}`);
    mkdirSync(from(session, uid + 1), { recursive: true });
    expect([from(session), from(undefined)]).toEqual([`${session}/paddock/${basename(fallback)}`, fallback]);
  });
});
