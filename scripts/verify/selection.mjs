// The test files that a command line selects.
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { root } from '../lib/checkout.mjs';
import { readDurations } from './durations.mjs';
import { UsageError } from './options.mjs';
import { allSuites, isInTier } from './tiers.mjs';
import { weightOf } from './weights.mjs';

export function selectSuites({ tier: requested, suites, shard, paths }) {
  const isUnfiltered = suites.length === 0 && paths.length === 0;
  const unmatched = new Set(paths);
  const selected = [];
  for (const suite of allSuites) {
    const tier = suite.isSlow && !isUnfiltered ? 'release' : requested;
    const isWhole = isUnfiltered || suites.includes(suite.name);
    const files = [];
    for (const file of listTestFiles(suite.name)) {
      const matches = paths.filter((path) => file === path || file.startsWith(`${path}/`));
      for (const path of matches) unmatched.delete(path);
      if (matches.length > 0 || (isWhole && isInTier(tier, suite, file))) files.push(file);
    }
    const hasLongFiles = tier === 'release' && !suite.hasShortFiles;
    selected.push({ ...suite, files, tier, hasLongFiles });
  }
  if (unmatched.size > 0) throw new UsageError(`no test file at ${[...unmatched].join(', ')}`);
  const candidates = selected.flatMap(({ files }) => files);
  const own = filesOfShard(candidates, shard);
  for (const suite of selected) suite.files = suite.files.filter((file) => own.has(file));
  const hasStaticChecks = shard.index === 1 && (isUnfiltered || suites.includes('static'));
  if (own.size === 0 && !hasStaticChecks) throw new UsageError('these options select no test file');
  return { suites: selected.filter(({ files }) => files.length > 0), hasStaticChecks };
}

/** Gives each file, the most expensive first, to the shard with the least work. */
function filesOfShard(files, { index, count }) {
  const durations = readDurations();
  const costs = files.map((file) => ({ file, coreSeconds: weightOf(file, durations).seconds }));
  const loads = Array(Math.min(count, files.length)).fill(0);
  const own = new Set();
  for (const { file, coreSeconds } of costs.sort((a, b) => b.coreSeconds - a.coreSeconds)) {
    const lightest = loads.indexOf(Math.min(...loads));
    loads[lightest] += coreSeconds;
    if (lightest === index - 1) own.add(file);
  }
  return own;
}

function listTestFiles(suite) {
  const names = readdirSync(join(root, 'test', suite), { recursive: true });
  return names.flatMap((name) => (/\.test\.tsx?$/u.test(name) ? `test/${suite}/${name}` : [])).sort();
}
