import { execFile } from 'node:child_process';
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { describe, expect, it } from 'vitest';
import { isReserveFile } from '../../../../../src/host/state/commit.ts';
import { bundleScript } from '../../../../fakes/bundle-script.ts';
import { isRelease } from '../../../../setup/sampling.ts';

const run = promisify(execFile);
const commits = isRelease ? 2000 : 200;
const fileOf = (version: number) => `${String(version).padStart(10, '0')}.json`;

describe('concurrent commits', () => {
  it(`8 processes make ${commits} commits with 5 versions retained, without false successes or lost commits`, async () => {
    const script = await bundleScript('test/contract/host/state/store/stress-writer.program.ts');
    const home = mkdtempSync('/tmp/paddock-stress-');
    const writers = Array.from({ length: 8 }, () =>
      run('node', [script.path, home, String(commits), '5'], { maxBuffer: 1 << 20 }),
    );
    const claimed = (await Promise.all(writers)).flatMap((writer) => JSON.parse(writer.stdout) as number[]);
    const drafts = readdirSync(join(home, 'state')).filter((name) => name.startsWith('.draft-'));
    // Active writers protect their base versions from pruning. A commit without competition retains the exact count.
    await run('node', [script.path, home, String(commits + 1), '5']);
    const files = readdirSync(join(home, 'state')).filter((name) => !isReserveFile(name));
    const newest = JSON.parse(readFileSync(join(home, 'state', fileOf(commits)), 'utf8')) as {
      fence: { epoch: number };
    };
    rmSync(home, { recursive: true });
    script.remove();
    // Exactly one writer claims each version, and each commit builds on the previous version.
    expect(claimed.sort((a, b) => a - b)).toEqual(Array.from({ length: commits }, (_, index) => index + 1));
    expect(newest.fence.epoch).toBe(commits);
    expect(drafts).toEqual([]);
    expect(files).toEqual([-3, -2, -1, 0, 1].map((offset) => fileOf(commits + offset)));
  });
});
