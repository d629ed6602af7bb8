// The command line of `verify`.
import { relative, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { root } from '../lib/checkout.mjs';
import { allSuites } from './tiers.mjs';

const suiteNames = ['static', ...allSuites.map(({ name }) => name)];

export const usage = `Usage: npm run verify -- [OPTION...] [PATH...]

  --release             Run the release tier: every case of every file
  --suite NAME[,NAME]   Run only these: ${suiteNames.join(', ')}
  --shard K/N           Run part K of N of the selected files; part 1 has the static checks
  --resume              Skip the files that have passed with this commit and these uncommitted changes
  --resume-from COMMIT  Also skip the unchanged files that passed with an earlier commit, and keep its seed
  --save-durations COMMIT
                        Run nothing, and update scripts/verify/durations.json from that commit's release tier
  PATH                  Run only these test files or directories`;

export class UsageError extends Error {}

export function parseOptions(args) {
  const { values, positionals } = parseFlags(args);
  const suites = values.suite.flatMap((list) => list.split(',')).map((name) => name.trim());
  const unknown = suites.find((name) => !suiteNames.includes(name));
  if (unknown !== undefined) throw new UsageError(`unknown suite "${unknown}"; choose from ${suiteNames.join(', ')}`);
  const [index, count] = /^(\d+)\/(\d+)$/u.exec(values.shard)?.slice(1).map(Number) ?? [0, 0];
  if (index < 1 || index > count) throw new UsageError(`invalid shard "${values.shard}"; write 2/3 for part 2 of 3`);
  const { help, 'resume-from': resumeFrom, 'save-durations': durationsFrom } = values;
  const tier = values.release || durationsFrom !== undefined ? 'release' : 'quick';
  const resume = values.resume || resumeFrom !== undefined;
  const paths = positionals.map((path) => relative(root, resolve(root, path)));
  return { tier, help, suites, shard: { index, count }, resume, resumeFrom, durationsFrom, paths };
}

function parseFlags(args) {
  const flag = { type: 'boolean', default: false };
  const options = {
    help: { ...flag, short: 'h' },
    release: flag,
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
