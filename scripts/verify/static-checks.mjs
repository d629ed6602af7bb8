// The checks that run no tests.
import { closeSync, mkdirSync, openSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { root } from '../lib/checkout.mjs';
import { run } from '../lib/run.mjs';

const logs = join(root, '.cache', 'verify');

/** Scripts of package.json, slowest first. */
const checks = [
  'lint',
  'typecheck',
  'directions',
  'unused',
  'shellcheck',
  'typecheck:python',
  'lint:python',
  'format:check',
];

/** Runs two checks at a time, each as a stage of its own. */
export async function runStaticChecks(env, stage) {
  mkdirSync(logs, { recursive: true });
  const queue = checks.values();
  const work = async () => {
    for (const name of queue) await stage(name, () => check(name, env));
  };
  await Promise.all([work(), work()]);
}

/** Buffers the output, so that the checks do not interleave. */
async function check(name, env) {
  const file = join(logs, `${name.replace(':', '-')}.txt`);
  const into = openSync(file, 'w');
  const { status } = await run(['npm', 'run', name], { env, cwd: root, into });
  closeSync(into);
  process.stdout.write(`\n=== ${name}\n${readFileSync(file, 'utf8')}`);
  return status === 0 ? { passed: 1 } : { failed: 1 };
}
