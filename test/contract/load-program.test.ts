import { spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { cpSync, existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { type BundledScript, bundleScript } from '../fakes/bundle-script.ts';
import { temporaryDirectory } from '../fakes/temporary-directory.ts';
import { buildCommand } from '../lab/build-command.ts';
import { sampleRows } from '../setup/tiers.ts';

const root = join(import.meta.dirname, '../..');
const directory = temporaryDirectory('paddock-load-');
const dist = join(directory, 'dist');
const program = join(dist, 'program.cjs');
const cache = join(dist, 'program.cache');
let script: BundledScript;

function node(...args: readonly string[]) {
  const env = { ...process.env, NODE_OPTIONS: '', PADDOCK_HOME: join(directory, 'home') };
  const { status, stdout, stderr } = spawnSync(process.execPath, args, { cwd: directory, env, encoding: 'utf8' });
  return { status, stdout, stderr };
}

function load(...flags: readonly string[]) {
  const { stdout, stderr } = node(...flags, script.path, dist);
  expect(stderr).toBe('');
  return JSON.parse(stdout) as { readonly usesCache: boolean; readonly stack: string };
}

function help() {
  return node(join(dist, 'paddock.cjs'), 'validate', '--help');
}

beforeAll(async () => {
  buildCommand();
  script = await bundleScript('test/contract/load-program.program.ts');
});

beforeEach(() => {
  rmSync(dist, { recursive: true, force: true });
  cpSync(join(root, 'dist'), dist, { recursive: true });
});

afterAll(() => {
  script.remove();
});

/** Rewrites the code cache digest as if another Node.js build had created it. */
function rewriteDigest(version: string): Buffer {
  const payload = readFileSync(cache).subarray(32);
  const digest = createHash('sha256').update(`${version} ${process.platform} ${process.arch}\n`);
  return Buffer.concat([digest.update(readFileSync(program)).update(payload).digest(), payload]);
}

function flipped(at: number): Buffer {
  const bytes = readFileSync(cache);
  bytes.writeUInt8(bytes.readUInt8(at) ^ 1, at);
  return bytes;
}

describe('the bundle', () => {
  it('fails the build if it has a character that the loader would misread', () => {
    writeFileSync(program, readFileSync(program, 'utf8').replace('Manifest, or -', 'Manifest → or -'));
    rmSync(cache);
    const loader = join(root, '.cache/build/load-program.cjs');
    const { status, stderr } = node(join(root, 'scripts/compile-program.mjs'), loader, dist);
    expect([status, stderr]).toEqual([1, expect.stringContaining('Manifest → or -')]);
    expect(existsSync(cache)).toBe(false);
  });

  it('runs in strict mode, like the modules of the source', () => {
    const probe = ";console.log('strict', (function () { return this === undefined; })());})";
    writeFileSync(program, readFileSync(program, 'utf8').replace(/\}\)\s*$/u, probe));
    expect(help().stdout).toMatch(/^strict true$/mu);
  });
});

describe('the code cache', () => {
  it('is used after a build and after regeneration', () => {
    expect(load().usesCache).toBe(true);
    writeFileSync(cache, rewriteDigest(process.version));
    expect(load().usesCache).toBe(true);
  });

  it('preserves the program name in stack traces', () => {
    expect(load().stack).toMatch(/^\w*Error: .*\n\s+at .*program\.cjs:\d+:\d+/);
  });

  /** Each row makes the damaged file from the intact one. */
  const corruptions = [
    ['is empty', (bytes) => bytes.subarray(0, 0)],
    ['is shorter than a digest', (bytes) => bytes.subarray(0, 31)],
    ['is cut short', (bytes) => bytes.subarray(0, 300_000)],
    ['is longer than it was', (bytes) => Buffer.concat([bytes, Buffer.of(0)])],
    ['has a flipped bit at the start of its payload', () => flipped(32)],
    ['has a flipped bit far inside', () => flipped(200_000)],
    ['has another digest', () => flipped(0)],
    ['was created by another Node.js build', () => rewriteDigest('v20.0.0')],
  ];

  it.each(['missing', 'a folder'])('is ignored when it is %s', (kind) => {
    const before = help();
    rmSync(cache);
    if (kind === 'a folder') mkdirSync(cache);
    expect([load().usesCache, help()]).toEqual([false, { ...before, status: 0, stderr: '' }]);
  });

  it.each(sampleRows(3, corruptions))('is ignored when it %s', (_, damage) => {
    const before = help();
    writeFileSync(cache, damage(readFileSync(cache)));
    expect(load().usesCache).toBe(false);
    expect(help()).toEqual({ ...before, status: 0, stderr: '' });
  });

  it('is ignored when the program changes but keeps its length', () => {
    const before = help();
    writeFileSync(program, readFileSync(program, 'utf8').replaceAll('Manifest, or -', 'MANIFEST, or -'));
    expect(load().usesCache).toBe(false);
    expect(help()).toEqual({ ...before, stdout: before.stdout.replace('Manifest, or -', 'MANIFEST, or -') });
    expect(help().stdout).toContain('MANIFEST');
  });

  it('is ignored under different V8 flags', () => {
    expect(load('--no-lazy').usesCache).toBe(false);
    expect(node('--no-lazy', join(dist, 'paddock.cjs'), 'validate', '--help')).toEqual(help());
  });
});
