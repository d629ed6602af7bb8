// The stored result of each test file.
import { mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';

export function revisionDirectory(checkout, revision) {
  return join(checkout, '.cache', 'verify', revision);
}

/** The tier, the seed, the user and the Node.js version each change what a test file proves. */
export function resultDirectory(checkout, revision, tier, seed) {
  const conditions = `${tier}-seed${seed}-uid${process.getuid()}-node${process.versions.node}`;
  return join(revisionDirectory(checkout, revision), conditions);
}

export const hasPassed = (result) => result?.failures?.length === 0;

export function openResults(directory) {
  const pathOf = (file) => join(directory, `${file}.json`);
  return {
    directory,
    /** Null if the file has no readable result. */
    read(file) {
      try {
        return JSON.parse(readFileSync(pathOf(file), 'utf8'));
      } catch {
        return null;
      }
    },
    write(file, result) {
      const draft = `${pathOf(file)}.${process.pid}`;
      mkdirSync(dirname(draft), { recursive: true });
      writeFileSync(draft, `${JSON.stringify(result, null, 2)}\n`);
      renameSync(draft, pathOf(file));
    },
    remove: (file) => rmSync(pathOf(file), { force: true }),
  };
}

/**
 * Counts the tests of one file. A skipped test must give its reason. Root can run every test, so it may skip only those
 * with the tag `optional`.
 */
export function countTests({ tests, errors }, { isRoot }) {
  const counts = { passed: 0, skipReasons: [], failures: [...errors] };
  for (const { state, tags, name, skipReason } of tests) {
    if (state === 'passed') counts.passed += 1;
    else if (state !== 'skipped') counts.failures.push(name);
    else if (skipReason === undefined) counts.failures.push(`skipped without a reason: ${name}`);
    else if (!isRoot || tags.includes('optional')) counts.skipReasons.push(skipReason);
    else counts.failures.push(`unexpected skip (${skipReason}): ${name}`);
  }
  return counts;
}
