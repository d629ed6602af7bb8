import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { describe, expect, it } from 'vitest';

const root = join(import.meta.dirname, '../../..');
const files = execFileSync(
  'git',
  ['ls-files', '--cached', '--others', '--exclude-standard', 'src', 'test', 'scripts', 'bench'],
  {
    cwd: root,
    encoding: 'utf8',
  },
)
  .split('\n')
  .filter((path) => /\.(ts|tsx|mjs)$/.test(path));

describe('files', () => {
  it('are found', () => {
    expect(files.length).toBeGreaterThan(100);
  });

  it('with tests belong to a suite', () => {
    const inSuite = /^test\/(unit|compat|contract|crash|sequence|smoke|real|wide|stock|kvm)\//;
    expect(files.filter((path) => /\.test\.tsx?$/.test(path) && !inSuite.test(path))).toEqual([]);
  });

  // A helper elsewhere may not use them either, so no test of the main job can reach them indirectly.
  it('that use a stock image or the KVM host belong to the platforms job', () => {
    const isAllowed = /^test\/(stock\/|kvm\/|lab\/images\/stock-(image|lab)\.ts$)/;
    const usesPlatform = /stock-(image|lab)\.(ts|sh)'|'(\.\.\/)+(stock|kvm)\//;
    const others = files.filter((path) => path.startsWith('test/') && !isAllowed.test(path));
    expect(others.filter((path) => usesPlatform.test(readFileSync(join(root, path), 'utf8')))).toEqual([]);
  });

  it('have specific names', () => {
    const vague = /^(utils?|helpers?|types?|common|misc|manager|service|index)\.(ts|tsx)$/;
    expect(files.filter((path) => vague.test(basename(path)))).toEqual([]);
  });
});
