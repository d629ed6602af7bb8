import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { coreSeconds, elapsedSeconds, readDurations, saveDurations } from '../../../scripts/verify/durations.mjs';
import { countTests, openResults, resultDirectory } from '../../../scripts/verify/results.mjs';
import { currentRevision, findEarlierRun } from '../../../scripts/verify/revisions.mjs';
import { runTests } from '../../../scripts/verify/tests.mjs';
import { temporaryDirectory } from '../../fakes/temporary-directory.ts';
import { needs } from '../../setup/needs.ts';
import { releaseTest, sampleRows } from '../../setup/tiers.ts';

test.each([
  ['passed', [], true, { passed: 1, skipReasons: [], failures: [] }],
  ['failed', [], true, { passed: 0, failures: ['boots'] }],
  ['pending', [], false, { skipReasons: [], failures: ['boots'] }],
  ['skipped', ['optional'], true, { skipReasons: ['needs KVM'], failures: [] }],
  ['skipped', [], true, { skipReasons: [], failures: ['unexpected skip (needs KVM): boots'] }],
  ['skipped', [], false, { skipReasons: ['needs KVM'], failures: [] }],
])('counts a %s test with the tags %j (root: %s)', (state, tags, isRoot, expected) => {
  const tests = [{ name: 'boots', state, tags, skipReason: 'needs KVM' }];
  expect(countTests({ tests, errors: [] }, { isRoot })).toMatchObject(expected);
});

/** A repository whose test files log their names. */
function project(sources) {
  const checkout = temporaryDirectory('paddock-verify-');
  const write = (file, text) => writeFileSync(join(checkout, file), text);
  const writeTest = (name, source) =>
    write(`${name}.test.mjs`, `import fs from 'node:fs'; fs.appendFileSync('log', '${name} '); ${source}`);
  write(
    'vitest.config.mjs',
    "export default { test: { globals: true, maxWorkers: 2, tags: [{ name: 'optional' }] } };",
  );
  write('.gitignore', 'log\n.cache\nnode_modules\n');
  for (const [name, source] of Object.entries(sources)) writeTest(name, source);
  const script = 'git init -q && git add . && git -c user.name=test -c user.email=test@example.com commit -qm Test';
  const commit = () => execFileSync('sh', ['-c', script], { cwd: checkout });
  commit();
  const files = Object.keys(sources).map((name) => `${name}.test.mjs`);
  const resume = async ({ tier = 'quick', earlier = null, interrupts = false, env = {}, ...more } = {}) => {
    write('log', '');
    const lines = [];
    const interruption = new AbortController();
    const print = (line) => {
      lines.push(line);
      if (interrupts && line.startsWith('ok')) interruption.abort();
    };
    const envOf = () => ({ PATH: process.env.PATH, NO_COLOR: '1', ...env });
    const context = { checkout, envOf, print, revision: currentRevision(checkout), into: 'ignore', cores: 2 };
    const suite = { name: 'all', files, tier, hasLongFiles: tier === 'release', ...more };
    const [counts] = await runTests([suite], { ...context, resume: true, earlier, signal: interruption.signal });
    return { ...counts, lines, ran: readFileSync(join(checkout, 'log'), 'utf8').split(' ').filter(Boolean).sort() };
  };
  return { checkout, writeTest, commit, resume };
}

const passes = "test('works', () => {});";

releaseTest('a resumed suite repeats every kind of failure, and no passed file', async () => {
  const failing = {
    empty: '',
    differs: "test('compares', () => expect({ state: 'stopped' }).toEqual({ state: 'running' }));",
    hook: `${passes} afterAll(() => { throw new Error('cleanup'); });`,
    killed: "test('dies', () => process.kill(process.pid, 'SIGKILL'));",
    stray: "test('leaks', () => new Promise((done) => { Promise.reject(new Error('late')); setTimeout(done, 50); }));",
  };
  const { checkout, resume } = project({ good: passes, ...failing });
  const first = await resume();
  expect(first).toMatchObject({ failed: 5, ran: expect.arrayContaining(['good']) });
  const results = openResults(resultDirectory(checkout, currentRevision(checkout), 'quick', '1'));
  expect(results.read('differs.test.mjs').errors).toEqual([expect.stringMatching(/differs\.test\.mjs.*"stopped"/su)]);
  expect(results.read('hook.test.mjs').errors).toEqual([expect.stringContaining('cleanup')]);
  expect(await resume()).toMatchObject({ passed: first.passed, failed: 5, ran: Object.keys(failing).sort() });
});

releaseTest('a result counts for another revision only on request, and never for another tier', async () => {
  const { checkout, writeTest, resume } = project({ edited: passes, same: passes });
  await resume();
  writeTest('edited', passes.repeat(2));
  const earlier = findEarlierRun(checkout, 'HEAD');
  expect(await resume({ earlier })).toMatchObject({ passed: 3, failed: 0, ran: ['edited'] });
  expect(await resume({ tier: 'release' })).toMatchObject({ ran: ['edited', 'same'] });
  writeTest('edited', passes.repeat(3));
  expect(await resume()).toMatchObject({ passed: 4, ran: ['edited', 'same'] });
});

releaseTest('no test records its expected output, whatever the environment', async () => {
  const { resume } = project({
    snapshot: "test('draws', () => expect('text').toMatchFileSnapshot('missing.txt'));",
    variables: "test('reads', () => expect(process.env.GENERATE ?? process.env.PADDOCK_TEST_RECORD).toBeUndefined());",
  });
  expect(await resume({ env: { UPDATE_SNAPSHOT: 'all', GENERATE: '1', PADDOCK_TEST_RECORD: 'a' } })).toMatchObject({
    passed: 1,
    notes: expect.arrayContaining(['snapshot.test.mjs: draws']),
  });
});

const logsSeed = "fs.appendFileSync('log', `${process.env.PADDOCK_TEST_SEED} `);";

releaseTest('a failure of the release tier is replayed with its seed, also by the commits that resume it', async () => {
  const { checkout, writeTest, commit, resume } = project({ good: passes, bad: logsSeed });
  const tier = 'release';
  const seed = String(Number.parseInt(currentRevision(checkout).slice(0, 5), 16));
  expect(await resume({ tier })).toMatchObject({
    ran: [seed, 'bad', 'good'],
    lines: expect.arrayContaining([`The release tier has PADDOCK_TEST_SEED=${seed}`]),
    notes: expect.arrayContaining([`replay: PADDOCK_TEST_SEED=${seed} npm run verify -- --release bad.test.mjs`]),
  });
  const resumeAfterCommit = (source) => {
    writeTest('bad', source);
    commit();
    return resume({ tier, earlier: findEarlierRun(checkout, 'HEAD~1') });
  };
  expect(await resumeAfterCommit(`${logsSeed};`)).toMatchObject({ failed: 1, ran: [seed, 'bad'] });
  expect(await resume({ tier })).toMatchObject({ failed: 1, ran: [seed, 'bad'] });
  expect(await resumeAfterCommit(logsSeed + passes)).toMatchObject({ failed: 0, ran: [seed, 'bad'] });
  const other = String(2 ** 20);
  expect(await resume({ tier, env: { PADDOCK_TEST_SEED: other } })).toMatchObject({ ran: [other, 'bad', 'good'] });
});

releaseTest('the summary says why tests were skipped, and a skip without a reason fails', async () => {
  const options = JSON.stringify({ tags: ['optional'], ...needs('KVM', false) });
  const { resume } = project({
    declared: `describe('guests', ${options}, () => { ${passes.repeat(2)} });`,
    late: "test('probes', { tags: ['optional'] }, ({ skip }) => skip('needs IPv6'));",
    silent: "test.skip('boots', { tags: ['optional'] }, () => {});",
  });
  expect(await resume()).toMatchObject({
    skipped: 3,
    failed: 1,
    notes: [
      'silent.test.mjs: skipped without a reason: boots',
      'replay: PADDOCK_TEST_SEED=1 npm run verify -- silent.test.mjs',
      '2 skipped: needs KVM',
      '1 skipped: needs IPv6',
    ],
  });
});

releaseTest('the release tier prints one line for each file, and keeps the output of a failure', async () => {
  const { checkout, resume } = project({ good: passes, bad: "console.log('evidence'); throw new Error('broken');" });
  const lines = (await resume({ tier: 'release' })).lines.slice(1).sort();
  expect(lines).toEqual([expect.stringMatching(/^FAILED bad/u), expect.stringMatching(/^ok +good/u)]);
  expect(readFileSync(join(checkout, lines[0].split(' ').at(-1)), 'utf8')).toMatch(/^evidence$.*Error: broken/msu);
});

test.each(sampleRows(2, [true, false]))(
  'an interruption keeps the finished files (a process for each: %s)',
  async (hasLongFiles) => {
    const slow = "test('waits', () => fs.existsSync('.cache/go') || new Promise(() => {}), 600_000);";
    const { checkout, resume } = project({ good: passes, slow });
    const first = await resume({ tier: 'release', hasLongFiles, interrupts: true });
    expect(first).toMatchObject({ passed: 1, failed: 0, left: 1 });
    writeFileSync(join(checkout, '.cache/go'), '');
    const second = await resume({ tier: 'release', hasLongFiles });
    expect(second).toMatchObject({ passed: 2, left: 0, ran: ['slow'] });
    expect(elapsedSeconds(second.results)).toBeGreaterThan(elapsedSeconds(first.results));
  },
);

test('a run in which no test finishes is ended, and fails', async () => {
  const { resume } = project({ hanging: "test('waits', () => new Promise(() => {}), 600_000);" });
  expect(await resume({ stallMs: 500 })).toMatchObject({
    failed: 1,
    lines: ['The quick tier has PADDOCK_TEST_SEED=1', expect.stringMatching(/^Ended test\/all/u)],
  });
});

test('each finished test restarts the time limit', async () => {
  const stallMs = 1_234_567;
  const timers = vi.spyOn(globalThis, 'setTimeout');
  onTestFinished(() => timers.mockRestore());
  const gated = "test('waits', () => vi.waitUntil(() => fs.existsSync('go'), 600_000), 600_000);";
  // Vitest can hold a result back until the next one, if it comes within 100 ms of an earlier update.
  const pause = 'await new Promise((resolve) => setTimeout(resolve, 120));';
  const { checkout, resume } = project({ slow: `test('works', async () => { ${pause.repeat(2)} }); ${gated}` });
  const running = resume({ stallMs });
  const limit = timers.mock.results[timers.mock.calls.findIndex(([, ms]) => ms === stallMs)].value;
  const refresh = vi.spyOn(limit, 'refresh');
  await expect.poll(() => refresh).toHaveBeenCalledOnce();
  writeFileSync(join(checkout, 'go'), '');
  expect(await running).toMatchObject({ passed: 2, failed: 0 });
  expect(refresh).toHaveBeenCalledTimes(2);
});

test('saved durations come only from passed long files, and drop deleted files', () => {
  const results = openResults(temporaryDirectory('paddock-verify-'));
  const path = join(results.directory, 'durations.json');
  writeFileSync(path, JSON.stringify({ 'README.md': 1, LICENSE: 2, deleted: 3 }));
  const pass = { failures: [], skipReasons: [], startedMs: 1000, endedMs: 8500 };
  results.write('README.md', pass);
  results.write('CHANGELOG.md', pass);
  results.write('SECURITY.md', { ...pass, takenFrom: 'earlier' });
  results.write('LICENSE', { failures: ['boots'], startedMs: 1000, endedMs: 9000 });
  const suites = [
    { name: 'real', files: ['README.md', 'LICENSE', 'SECURITY.md', 'package.json'] },
    { name: 'unit', files: ['CHANGELOG.md'], hasShortFiles: true },
  ];
  expect(saveDurations(suites, results, path)).toBe(2);
  expect(readDurations(path)).toEqual({ 'README.md': 8, 'SECURITY.md': 8, LICENSE: 2 });
});

test('a suite costs the time of each file, or its elapsed time on every core if its files share a process', () => {
  const results = [
    { startedMs: 0, endedMs: 4000 },
    { startedMs: 1000, endedMs: 6000 },
  ];
  expect(coreSeconds({}, results)).toBe(9);
  expect(coreSeconds({ hasShortFiles: true }, results)).toBe(6 * availableParallelism());
});
