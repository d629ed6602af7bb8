import { execFileSync } from 'node:child_process';
import { copyFileSync, existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { expect, vi } from 'vitest';
import { openFakeLab } from '../crash/fake-lab.ts';
import { buildCommand } from '../lab/build-command.ts';
import { checkout } from '../lab/checkout.ts';
import { type Lab, type LabOptions, openLab } from '../lab/open-lab.ts';
import { runInProcess } from '../unit/cli/run-in-process.ts';
import { type Fixture, fixturePath, missingLines, readFixtures, toText, unreleased } from './golden.ts';
import { releases } from './releases.ts';

/** The `dist/paddock.cjs` of a release. If set, the tests run that build and record the fixtures that are missing. */
const recordWith = process.env['PADDOCK_TEST_RECORD'];
export const isRecording = recordWith !== undefined;

export const packageRoot = recordWith === undefined ? checkout : dirname(dirname(recordWith));

export const manifestPath = (name: string) => join(import.meta.dirname, 'manifests', `${name}.yml`);

/**
 * Reads the fixture of this name from every release that has one. Only a recording run calls `record`, to add the
 * fixture of the release that it runs. It never overwrites a fixture, and gets none of another release.
 */
export async function fixtures(name: string, record: () => Promise<string> | string): Promise<Fixture[]> {
  if (isRecording) await recordFixture(name, record);
  const found = readFixtures(name).filter(({ version }) => !isRecording || version === recordingVersion());
  expect(found.length, `releases with ${name}`).toBeGreaterThan(0);
  return found;
}

/**
 * Requires every recorded line of the result of opening a fixture of this release among `actual`. A release without
 * this list had the same result as the release before it.
 */
export async function expectReleasedBy(version: string, name: string, actual: readonly string[]): Promise<void> {
  const latest = () => readFixtures(name, version).at(-1);
  if (isRecording && version === recordingVersion() && latest()?.text !== toText(actual))
    await recordFixture(name, () => toText(actual));
  const fixture = latest();
  if (fixture === undefined) throw new Error(`no release up to ${version} has ${name}`);
  expectLines(name, { ...fixture, version }, actual);
}

export function expectLines(name: string, fixture: Fixture, actual: readonly string[]): void {
  const subject = `lines of ${name} from ${fixture.version} that no longer hold`;
  expect.soft(missingLines(fixture.text, actual), subject).toEqual([]);
}

async function recordFixture(name: string, record: () => Promise<string> | string): Promise<void> {
  const file = fixturePath(recordingVersion(), name);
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
  if (packageRoot === checkout) return unreleased;
  const { version } = JSON.parse(readFileSync(join(packageRoot, 'package.json'), 'utf8')) as { version: string };
  if (!(version in releases)) throw new Error(`add ${version} to releases.ts before recording it`);
  return version;
}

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
  return name.startsWith('checkout') ? withPrivateShare(lab, name) : lab;
}

/** `guest_dirs` creates a mount point in the share, which must not reach the real directory. Needs root. */
function withPrivateShare(lab: Lab, name: string): Lab {
  const directory = join(lab.folder, 'share');
  mkdirSync(directory);
  if (name.startsWith('checkout-private')) execFileSync('git', ['init', '-q', directory]);
  const script = 'mount --bind "$0" /usr/local/src && exec "$@"';
  return lab.with({ under: ['unshare', '--mount', 'sh', '-c', script, directory] });
}
