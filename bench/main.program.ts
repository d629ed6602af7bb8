// Exits with 1 if a row, a goal or a measurement fails, with 2 for a usage error, and with 130 if it is interrupted.
import { dirname, join, resolve } from 'node:path';
import { buildCommand } from '../test/lab/build-command.ts';
import { buildCommit } from '../test/lab/releases/build-release.ts';
import { program } from '../test/lab/checkout.ts';
import { chooseCommit, type Options, parseOptions, usage, UsageError } from './options.ts';
import { runSuites } from './runner.ts';
import type { Build } from './subject.ts';
import { allGroups, selectSuites } from './suites.ts';

const print = (line: string) => process.stdout.write(`${line}\n`);
const progress = (line: string) => process.stderr.write(`[${elapsed()}] ${line}\n`);
const help = `${usage}\nGroups: ${allGroups.join(', ')}`;

try {
  const options = parseOptions(process.argv.slice(2), process.env, allGroups);
  if (options.help) print(help);
  else await benchmark(options);
} catch (error) {
  if (!(error instanceof UsageError)) throw error;
  process.stderr.write(`${error.message}\n${help}\n`);
  process.exitCode = 2;
}

async function benchmark(options: Options): Promise<void> {
  const builds = prepareBuilds(options);
  const interruption = new AbortController();
  for (const name of ['SIGINT', 'SIGTERM']) process.on(name, () => interruption.abort());
  const { signal } = interruption;
  const hasPassed = await runSuites(selectSuites(options), builds, { print, progress, signal });
  print(`The benchmark ${hasPassed ? 'passed' : 'failed'}. Total time: ${elapsed()}`);
  // An interrupted round may still be waiting for its guest.
  if (signal.aborted) process.exit(130);
  process.exitCode = hasPassed ? 0 : 1;
}

function prepareBuilds(options: Options): Build[] {
  const { commit, message } = chooseCommit(options);
  print(message);
  buildCommand();
  const script = resolve(options.program ?? program);
  const builds = [{ name: 'this build', root: dirname(dirname(script)), program: script, isCurrent: true }];
  if (commit === null) return builds;
  const name = commit.slice(0, 8);
  progress(`preparing the build of ${name}`);
  const root = buildCommit(commit);
  return [...builds, { name, root, commit, program: join(root, 'dist', 'paddock.cjs'), isCurrent: false }];
}

function elapsed(): string {
  const seconds = Math.round(process.uptime());
  return `${Math.floor(seconds / 60)} min ${String(seconds % 60).padStart(2, '0')} s`;
}
