import { readFileSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import type { LabState } from '../../../../src/core/state/model.ts';
import { temporaryHome } from '../../../fakes/temporary-home.ts';
import { backoffMs, useLockHolders } from './holders.ts';
import { parseState } from '../../../lab/state/parse-state.ts';

const start = useLockHolders();

function newest(home: string): LabState {
  const file = readdirSync(join(home, 'state')).sort().at(-1) ?? '';
  return parseState(readFileSync(join(home, 'state', file), 'utf8'));
}

describe('the lab lock across processes', () => {
  it('passes between processes without losing a commit', async () => {
    const home = temporaryHome();
    const commands = Array.from({ length: 4 }, () => start(home, 'release'));
    expect(await Promise.all(commands.map((each) => each.exited))).toEqual([0, 0, 0, 0]);
    const state = newest(home);
    expect([state.fence, state.events.length, new Set(state.events.map((each) => each.key)).size]).toEqual([
      { epoch: 4, owner: null },
      12,
      12,
    ]);
    expect(readdirSync(join(home, 'waiting'))).toEqual([]);
  });

  it('passes to a waiter when its holder is killed, without waiting for the stale queue slot to expire', async () => {
    const home = temporaryHome();
    const owner = start(home, 'keep');
    await expect.poll(owner.output).toContain('owner 1');
    const waiter = start(home, 'release');
    await expect.poll(waiter.output).toContain(`waiting for keep (pid ${owner.child.pid})`);
    expect(waiter.output()).not.toContain('owner');
    owner.child.kill('SIGKILL');
    await expect.poll(waiter.output).toContain('owner 2');
    expect(backoffMs(waiter)).toBeLessThan(1000);
    expect(await waiter.exited).toBe(0);
  });
});
