// The command line of `verify`, and the test files that it selects.
import { readdirSync } from 'node:fs';
import { join, relative, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { root } from '../lib/checkout.mjs';

/** The directories of `test/`, cheapest first. */
const allSuites = [
  ...['unit', 'compat', 'contract'].map((name) => ({ name, job: 'main', hasShortFiles: true })),
  ...['sequence', 'crash', 'smoke'].map((name) => ({ name, job: 'main' })),
  ...['real', 'wide'].map((name) => ({ name, job: 'main', isFullOnly: true, needsFullSetup: true })),
  { name: 'stock', job: 'platforms', isFullOnly: true, needsFullSetup: true },
  { name: 'kvm', job: 'platforms', isFullOnly: true },
];
const jobNames = [...new Set(allSuites.map(({ job }) => job))];
const suiteNames = ['static', ...allSuites.map(({ name }) => name)];

export const usage = `Usage: npm run verify -- [OPTION...] [PATH...]

  --full                Run the full tier: every suite, with every case
  --job NAME            Run one job of the full tier: platforms (stock and kvm), or main (everything else)
  --suite NAME[,NAME]   Run only these: ${suiteNames.join(', ')}
  --shard K/N           Run part K of N of the selected files; part 1 has the static checks
  --resume              Skip the files that have passed with this commit and these uncommitted changes
  --resume-from COMMIT  Also skip the unchanged files that passed with an earlier commit
  --save-durations COMMIT
                        Run nothing, and update scripts/verify/durations.json from that commit's full tier
  PATH                  Run only these test files or directories`;

export class UsageError extends Error {}

export function parseOptions(args) {
  const { values, positionals } = parseFlags(args);
  const suites = values.suite.flatMap((list) => list.split(',')).map((name) => name.trim());
  const unknown = suites.find((name) => !suiteNames.includes(name));
  if (unknown !== undefined) throw new UsageError(`unknown suite "${unknown}"; choose from ${suiteNames.join(', ')}`);
  const [index, count] = /^(\d+)\/(\d+)$/u.exec(values.shard)?.slice(1).map(Number) ?? [0, 0];
  if (index < 1 || index > count) throw new UsageError(`invalid shard "${values.shard}"; write 2/3 for part 2 of 3`);
  const { job, help, 'resume-from': resumeFrom, 'save-durations': durationsFrom } = values;
  if (job !== undefined && !jobNames.includes(job))
    throw new UsageError(`unknown job "${job}"; choose from ${jobNames.join(', ')}`);
  if (job !== undefined && suites.length + positionals.length > 0)
    throw new UsageError('--job selects whole suites; to select suites or paths, use --full instead');
  if (job === 'main') suites.push('static');
  for (const suite of allSuites) if (suite.job === job) suites.push(suite.name);
  const full = values.full || job !== undefined || durationsFrom !== undefined;
  const resume = values.resume || resumeFrom !== undefined;
  const paths = positionals.map((path) => relative(root, resolve(root, path)));
  return { full, help, suites, shard: { index, count }, resume, resumeFrom, durationsFrom, paths };
}

function parseFlags(args) {
  const flag = { type: 'boolean', default: false };
  const options = {
    full: flag,
    help: { ...flag, short: 'h' },
    job: { type: 'string' },
    resume: flag,
    'resume-from': { type: 'string' },
    'save-durations': { type: 'string' },
    suite: { type: 'string', multiple: true, default: [] },
    shard: { type: 'string', default: '1/1' },
  };
  try {
    return parseArgs({ args, options, allowPositionals: true });
  } catch (error) {
    throw new UsageError(`${error.message.split('. ')[0]}\n\n${usage}`);
  }
}

/** Deals the files to the shards in turn. The result depends only on the file names, so that all machines agree. */
export function selectSuites({ full, suites, shard, paths }) {
  const isUnfiltered = suites.length === 0 && paths.length === 0;
  const unmatched = new Set(paths);
  const selected = [];
  let position = 0;
  for (const suite of allSuites) {
    const isWhole = isUnfiltered ? full || !suite.isFullOnly : suites.includes(suite.name);
    const files = [];
    for (const file of listTestFiles(suite.name)) {
      const matches = paths.filter((path) => file === path || file.startsWith(`${path}/`));
      for (const path of matches) unmatched.delete(path);
      if (!isWhole && matches.length === 0) continue;
      if (position % shard.count === shard.index - 1) files.push(file);
      position += 1;
    }
    if (files.length > 0) selected.push({ ...suite, files, isFull: full || suite.isFullOnly === true });
  }
  if (unmatched.size > 0) throw new UsageError(`no test file at ${[...unmatched].join(', ')}`);
  return { suites: selected, hasStaticChecks: shard.index === 1 && (isUnfiltered || suites.includes('static')) };
}

function listTestFiles(suite) {
  const names = readdirSync(join(root, 'test', suite), { recursive: true });
  return names.flatMap((name) => (/\.test\.tsx?$/u.test(name) ? `test/${suite}/${name}` : [])).sort();
}
