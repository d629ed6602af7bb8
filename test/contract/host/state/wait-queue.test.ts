import { mkdirSync, readdirSync, rmdirSync, statSync, symlinkSync, utimesSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { createWaitQueue } from '../../../../src/host/state/wait-queue.ts';
import { temporaryHome } from '../../../fakes/temporary-home.ts';

function queue(home: string) {
  return createWaitQueue({ absolute: (relative) => join(home, relative) });
}

describe('the wait queue', () => {
  it('has one slot per epoch, which is freed on leaving', async () => {
    const home = temporaryHome();
    const first = await queue(home).tryEnter(4);
    expect(first?.epoch).toBe(4);
    expect(await queue(home).tryEnter(4)).toBeNull();
    const next = await queue(home).tryEnter(5);
    expect(next).not.toBeNull();
    await Promise.all([first?.leave(), next?.leave()]);
    const again = await queue(home).tryEnter(4);
    expect(again).not.toBeNull();
    await again?.leave();
    expect(readdirSync(join(home, 'waiting'))).toEqual([]);
    expect(statSync(home).mode & 0o777).toBe(0o700);
  });

  it('never takes over a slot because of its age', async () => {
    const home = temporaryHome();
    const lock = join(home, 'waiting/4.lock');
    mkdirSync(lock, { recursive: true });
    utimesSync(lock, 0, 0);
    expect(await queue(home).tryEnter(4)).toBeNull();
  });

  it('clears slots of past epochs but not the current epoch', async () => {
    const home = temporaryHome();
    for (const epoch of [1, 2, 3]) mkdirSync(join(home, 'waiting', `${epoch}.lock`), { recursive: true });
    const slot = await queue(home).tryEnter(4);
    expect(readdirSync(join(home, 'waiting')).sort()).toEqual(['3.lock', '4.lock']);
    await slot?.leave();
  });

  it('reports a compromised slot and still allows leaving', async () => {
    const home = temporaryHome();
    const slot = await queue(home).tryEnter(4);
    expect(slot?.compromised()).toBe(false);
    rmdirSync(join(home, 'waiting/4.lock'));
    await expect.poll(() => slot?.compromised()).toBe(true);
    await slot?.leave();
  });

  it('does not block if the queue cannot be created', async () => {
    const home = temporaryHome();
    mkdirSync(home);
    symlinkSync('/nonexistent', join(home, 'waiting'));
    expect(await queue(home).tryEnter(4)).toBeNull();
  });
});
