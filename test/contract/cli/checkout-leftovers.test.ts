// A killed copy of a private checkout leaves its temporary files in the cache.
import { mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { expect, test } from 'vitest';
import { newScratchPath } from '../../../src/host/system/scratch-directory.ts';
import { createProcesses } from '../../../src/host/system/linux.ts';
import { createTestDirectory, runInProcess } from '../../unit/cli/run-in-process.ts';

test.each(['purge --yes', 'purge --missing --yes', 'image prune'])(
  '%s deletes those of a dead process',
  async (line) => {
    const [home, self] = [createTestDirectory(), createProcesses().self()];
    const parent = join(home, 'cache/checkouts');
    // A process that started at another time has had this process ID.
    const [live, dead] = [self, { ...self, startTime: '1' }].map((owner) => {
      const scratch = newScratchPath({ parent, prefix: '', processes: { self: () => owner } });
      mkdirSync(join(scratch, 'tree/.git'), { recursive: true });
      writeFileSync(join(scratch, 'tree/.git/pack'), Buffer.alloc(2 ** 20, 1));
      return scratch;
    });
    const env = { PADDOCK_CACHE: join(home, 'cache'), ...(line.includes('--missing') && { PADDOCK_HOME: undefined }) };
    const run = (added = '') => runInProcess(`${line}${added}`.split(' '), home, { env });
    const { stdout } = await run(' --dry-run --json');
    if (line === 'image prune') expect(stdout).toContain(dead);
    expect(readdirSync(parent)).toHaveLength(2);
    await run();
    expect(readdirSync(parent)).toEqual([basename(live)]);
  },
);
