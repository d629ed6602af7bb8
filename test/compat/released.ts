import { copyFileSync, existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { expect, vi } from 'vitest';
import { openFakeLab } from '../crash/fake-lab.ts';
import { buildCommand } from '../lab/build-command.ts';
import { checkout } from '../lab/checkout.ts';
import { type Lab, type LabOptions, openLab } from '../lab/open-lab.ts';
import { runInProcess } from '../unit/cli/run-in-process.ts';
import { releases, type Version } from './releases.ts';

/** The `dist/paddock.cjs` of a release. If set, the tests run that build and record the fixtures that are missing. */
const recordWith = process.env['PADDOCK_TEST_RECORD'];

export const packageRoot = recordWith === undefined ? checkout : dirname(dirname(recordWith));

export const manifestPath = (name: string) => join(import.meta.dirname, 'manifests', `${name}.yml`);

const fixturePath = (version: string, name: string) =>
  join(import.meta.dirname, 'golden', releases[version as Version].fixtures, name);

/**
 * Reads the fixture of this name from every release that has one. Only a recording run calls `record`, to add the
 * fixture of the release that it runs. It never overwrites a fixture, and reads none of another release.
 */
export async function fixtures(name: string, record: () => Promise<string> | string) {
  if (recordWith !== undefined) await recordFixture(recordingVersion(), name, record);
  const versions = recordWith === undefined ? Object.keys(releases) : [recordingVersion()];
  const found = versions.filter((version) => existsSync(fixturePath(version, name)));
  expect(found, `releases with ${name}`).not.toEqual([]);
  return found.map((version) => ({ version, text: readFileSync(fixturePath(version, name), 'utf8') }));
}

/** Requires every line of each release's fixture among `actual`: additions pass, removals and changes fail. */
export async function expectReleased(name: string, actual: readonly string[]): Promise<void> {
  for (const { version, text } of await fixtures(name, () => toText(actual))) expectLines(version, name, text, actual);
}

/** Like `expectReleased`, for the result of opening a fixture of one release. */
export async function expectReleasedBy(version: string, name: string, actual: readonly string[]): Promise<void> {
  if (recordWith !== undefined && version === recordingVersion())
    await recordFixture(version, name, () => toText(actual));
  expectLines(version, name, readFileSync(fixturePath(version, name), 'utf8'), actual);
}

function expectLines(version: string, name: string, released: string, actual: readonly string[]): void {
  // A key that was null is recorded without a type, and may have any type now.
  const untyped = actual.map((line) => line.replace(/ (string|number|boolean|array|object)$/u, ''));
  const lines = new Set([...actual, ...untyped]);
  const missing = released
    .trimEnd()
    .split('\n')
    .filter((line) => !lines.has(line));
  expect.soft(missing, `lines of ${name} from ${version} that no longer hold`).toEqual([]);
}

async function recordFixture(version: string, name: string, record: () => Promise<string> | string): Promise<void> {
  const file = fixturePath(version, name);
  if (existsSync(file)) return;
  const text = await record();
  expectPortable(name, text);
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(file, text);
}

/** A fixture must hold no path of the recording host. */
export function expectPortable(name: string, text: string): void {
  for (const path of [packageRoot, checkout, `${tmpdir()}/`]) expect(text, name).not.toContain(path);
}

function recordingVersion(): string {
  const { version } = JSON.parse(readFileSync(join(packageRoot, 'package.json'), 'utf8')) as { version: string };
  if (!(version in releases)) throw new Error(`add ${version} to releases.ts before recording it`);
  return version;
}

const toText = (lines: readonly string[]) => `${[...new Set(lines)].join('\n')}\n`;

/** Runs the CLI under test. A process for each command is slow, and is needed only to record a release. */
export function runCompat(lab: Lab, args: readonly string[], { cwd = lab.folder, env = {} } = {}) {
  if (recordWith !== undefined) return lab.run(args, { cwd, env });
  return runInProcess(args, lab.folder, { cwd, env: { ...lab.env, ...env } });
}

/** A lab on the fake QEMU that runs the build under test. */
export async function openCompatLab() {
  const { lab, env, close } = await openFakeLab(readFileSync(manifestPath('lab'), 'utf8'), recordWith);
  const run = (...args: string[]) => {
    // The SSH adapter searches the PATH of its process.
    vi.stubEnv('PATH', env.PATH);
    return runCompat(lab, args, { env }).finally(() => vi.unstubAllEnvs());
  };
  const json = async (...args: string[]): Promise<unknown> => {
    const { exit, stdout, stderr } = await run('--json', ...args);
    expect(exit, stdout + stderr).toBe(0);
    return JSON.parse(stdout);
  };
  return { lab, run, json, close };
}

/** A lab on real QEMU that runs the build under test. The fake QEMU cannot save memory. */
export function openRealCompatLab(options: Omit<LabOptions, 'manifest'> = {}, name = 'guests') {
  if (recordWith === undefined) buildCommand();
  const manifest = readFileSync(manifestPath(name), 'utf8');
  const lab = openLab({ ...options, manifest, ...(recordWith !== undefined && { script: recordWith }) });
  copyFileSync(join(import.meta.dirname, 'manifests', 'user-data.txt'), join(lab.folder, 'user-data.txt'));
  return lab;
}
