import { createHash } from 'node:crypto';
import { expect, test } from 'vitest';
import { seedOf } from '../../../scripts/verify/seeds.mjs';
import { sample, sampleOfRun, upTo } from '../../crash/sample.ts';
import { temporaryDirectory } from '../../fakes/temporary-directory.ts';
import { isRelease, seed } from '../../setup/sampling.ts';

const checkout = temporaryDirectory('paddock-verify-');
const commits = upTo(2000).map((number) => createHash('sha1').update(String(number)).digest('hex').slice(0, 12));
const seeds = commits.map((commit) => Number(seedOf(checkout, commit, 'release', {})));

test.each([
  ['quick', 'abcde0123456', {}, '1'],
  ['release', '0010f0123456', {}, '271'],
  ['release', '0010f0123456+89abcdef', {}, '271'],
  ['release', '000000123456', {}, '0'],
  ['release', 'ffffffffffff', {}, '1048575'],
  ['release', 'abcde0123456', { PADDOCK_TEST_SEED: '0' }, '0'],
  ['quick', 'abcde0123456', { PADDOCK_TEST_SEED: '7' }, '7'],
])('the %s tier of %s with %j has the seed %s', (tier, revision, env, expected) => {
  expect(seedOf(checkout, revision, tier, env)).toBe(expected);
});

test.each([5, 128])('with every stride, the seeds of commits divide %i crash points among them', (count) => {
  const points = upTo(count);
  for (const stride of upTo(100).slice(1)) {
    const samples = new Set(seeds.map((each) => sampleOfRun({ seed: each, isRelease: true }, points, stride).join()));
    const tested = [...samples].flatMap((each) => each.split(',').map(Number)).sort((a, b) => a - b);
    expect({ samples: samples.size, tested }, `stride ${stride}`).toEqual({
      samples: Math.min(stride, count),
      tested: points,
    });
  }
});

test('the crash tests sample with the seed and the tier of the run', () => {
  expect(sample(upTo(100), 7, 2)).toEqual(sampleOfRun({ seed, isRelease }, upTo(100), 7, 2));
});
