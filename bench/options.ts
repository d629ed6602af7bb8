import { spawnSync } from 'node:child_process';
import { parseArgs } from 'node:util';
import { releases } from '../test/compat/releases.ts';
import { checkout } from '../test/lab/checkout.ts';

export const usage = 'Usage: npm run bench -- [--against COMMIT | --alone] [--all | GROUP...]';

export class UsageError extends Error {}

export type Options = ReturnType<typeof parseOptions>;

/** Throws a `UsageError` for a bad argument or variable. */
export function parseOptions(args: string[], env: NodeJS.ProcessEnv, allGroups: readonly string[]) {
  const { values, positionals } = parseFlags(args);
  const unknown = positionals.filter((group) => !allGroups.includes(group));
  if (unknown.length > 0) throw new UsageError(`unknown group ${unknown.join(', ')}`);
  if (values.all && positionals.length > 0) throw new UsageError('--all cannot be combined with groups');
  if (values.alone && values.against !== undefined) throw new UsageError('--alone cannot be combined with --against');
  const named = positionals.length > 0 ? positionals : ['default'];
  const guestRounds = readCount(env, 'BENCH_GUEST_ROUNDS', 0);
  const guests = readCount(env, 'BENCH_GUESTS', 1);
  return {
    ...values,
    groups: values.all ? allGroups : named,
    program: env['BENCH_PROGRAM'] || undefined,
    rounds: readCount(env, 'BENCH_ROUNDS', 1) ?? 11,
    guestRounds: guestRounds ?? 5,
    guests: guests ?? 4,
    networkGuests: Math.max(2, guests ?? 2),
  };
}

/** Returns the full hash of the commit to compare with, if there is one, and a sentence that announces the choice. */
export function chooseCommit({ against, alone }: Pick<Options, 'against' | 'alone'>, repository = checkout) {
  if (alone) return { commit: null, message: 'Measuring this build alone.' };
  const [version, release] = Object.entries(releases).at(-1);
  const args = ['rev-parse', '--verify', '--end-of-options', `${against ?? release.commit}^{commit}`];
  const { status, stdout } = spawnSync('git', args, { cwd: repository, encoding: 'utf8' });
  if (status === 0) return { commit: stdout.trim(), message: `Comparing with ${against ?? `release ${version}`}.` };
  if (against !== undefined) throw new UsageError(`--against: "${against}" is not a commit of this repository`);
  return { commit: null, message: `The Git history lacks release ${version}, so this build is measured alone.` };
}

function parseFlags(args: string[]) {
  const flag = { type: 'boolean' } as const;
  try {
    const options = { against: { type: 'string' }, alone: flag, all: flag, help: flag } as const;
    return parseArgs({ args, options, allowPositionals: true });
  } catch (error) {
    throw new UsageError(error.message);
  }
}

function readCount(env: NodeJS.ProcessEnv, name: string, minimum: number): number | undefined {
  const text = env[name];
  if (!text) return undefined;
  if (/^\d+$/u.test(text) && Number(text) >= minimum) return Number(text);
  throw new UsageError(`${name} is ${text}, but must be an integer of at least ${minimum}`);
}
