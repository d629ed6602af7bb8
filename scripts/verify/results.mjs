// The stored result of each test file.
import { mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';

export function revisionDirectory(checkout, revision) {
  return join(checkout, '.cache', 'verify', revision);
}

/** The tier, the seed, the user and the Node.js version each change what a test file proves. */
export function resultDirectory(checkout, revision, env) {
  const tier = env.PADDOCK_TEST_FULL === '1' ? 'full' : 'default';
  const conditions = `${tier}-seed${env.PADDOCK_TEST_SEED ?? 1}-uid${process.getuid()}-node${process.versions.node}`;
  return join(revisionDirectory(checkout, revision), conditions);
}

export function openResults(directory) {
  const pathOf = (file) => join(directory, `${file}.json`);
  return {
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

/** Counts the tests of one file. Root can run every test, so only those with the tag `optional` may be skipped. */
export function countTests({ tests, errors }, { isRoot }) {
  const counts = { passed: 0, skipped: 0, failures: [...errors] };
  for (const { state, tags, name } of tests) {
    if (state === 'passed') counts.passed += 1;
    else if (state !== 'skipped') counts.failures.push(name);
    else if (!isRoot || tags.includes('optional')) counts.skipped += 1;
    else counts.failures.push(`unexpected skip: ${name}`);
  }
  return counts;
}
