// GitHub cannot run here. These tests lint the workflows, and run their scripts with stand-ins for sudo and gh.
import { createHash } from 'node:crypto';
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { execa } from 'execa';
import { expect, test } from 'vitest';
import { parse, stringify } from 'yaml';
import { imageFamilies } from '../../src/core/image/publishers.ts';
import { temporaryDirectory } from '../fakes/temporary-directory.ts';
import { checkout } from '../lab/checkout.ts';
import { prepareCondaPackage } from '../lab/packages/conda-package.ts';
import { commitWorkingTree } from '../lab/releases/source-repository.ts';

const read = (file) => readFileSync(join(checkout, file), 'utf8');

test("actionlint accepts the workflows, the action's inputs and the manual's example", async () => {
  const actionlint = join(prepareCondaPackage('actionlint', '1.7'), 'actionlint');
  const options = { cwd: checkout, reject: false, all: true };
  expect(await execa(actionlint, options)).toMatchObject({ all: '', exitCode: 0 });
  const [, example] = /```yaml\n(.*?)```/su.exec(read('docs/scripting.md'));
  const input = example.replace(/OWNER\/paddock@\S+/u, './');
  const args = ['-stdin-filename', join(checkout, '.github/workflows/verify.yml'), '-'];
  expect(await execa(actionlint, args, { ...options, input })).toMatchObject({ all: '', exitCode: 0 });
});

test("each job of the manual's matrix caches the catalog image that it tests", () => {
  const { strategy, env, steps } = parse(/```yaml\n(.*?)```/su.exec(read('docs/scripting.md'))[1]).jobs.test;
  expect(imageFamilies.map(({ name }) => name)).toEqual(expect.arrayContaining(strategy.matrix.image));
  expect(env.PADDOCK_IMAGE).toContain('matrix.image');
  expect(steps[1].with.images).toBe(env.PADDOCK_IMAGE);
});

test('the action saves the cache right after its downloads, in steps that actionlint accepts', async () => {
  const { steps } = parse(read('action.yml')).runs;
  expect(steps.slice(1)).toMatchObject([
    { uses: expect.stringContaining('actions/cache/restore@') },
    { run: expect.stringContaining('image pull') },
    {
      uses: expect.stringContaining('actions/cache/save@'),
      with: steps[1].with,
      if: expect.stringContaining("had-images == 'false'"),
    },
  ]);
  // actionlint checks steps only in a workflow.
  const on = { workflow_call: { inputs: { images: { type: 'string' } } } };
  const input = stringify({ on, jobs: { action: { 'runs-on': 'ubuntu-24.04', steps } } });
  const actionlint = join(prepareCondaPackage('actionlint', '1.7'), 'actionlint');
  expect(await execa(actionlint, ['-'], { input, reject: false, all: true })).toMatchObject({ all: '', exitCode: 0 });
});

test('the scheduled workflow boots every image family', () => {
  const { image } = parse(read('.github/workflows/images.yml')).jobs.boot.strategy.matrix;
  expect(image).toEqual(imageFamilies.map(({ name }) => name));
});

test('the release workflow packages a Node.js version that the verify workflow tests', () => {
  const { steps } = parse(read('.github/workflows/release.yml')).jobs.package;
  const version = steps.find(({ uses }) => uses?.startsWith('actions/setup-node@')).with['node-version'];
  const { matrix } = parse(read('.github/workflows/verify.yml')).jobs.verify.strategy;
  expect(matrix.node.map(String)).toContain(String(version));
});

test('the release workflow publishes checksums, and a formula with the URL of its own repository', async () => {
  const workspace = temporaryDirectory('paddock-runner-');
  const release = join(workspace, 'release');
  const archive = 'paddock-1.2.3-darwin-arm64.tar.gz';
  mkdirSync(release);
  symlinkSync(join(checkout, 'scripts'), join(workspace, 'scripts'));
  for (const name of [archive, 'paddock-1.2.3-linux-arm64.tar.gz']) writeFileSync(join(release, name), name);
  writeFileSync(join(workspace, 'gh'), '#!/bin/sh\nprintf "%s\\n" "$@"\n', { mode: 0o755 });
  const env = {
    PATH: `${workspace}:${process.env['PATH']}`,
    GITHUB_SERVER_URL: 'https://git.invalid',
    GITHUB_REPOSITORY: 'owner/fork',
    GITHUB_REF_NAME: 'v1.2.3',
  };
  const { run } = parse(read('.github/workflows/release.yml')).jobs.publish.steps.at(-1);
  const { stdout } = await execa('bash', ['-ec', run], { cwd: release, env, lines: true });
  expect(stdout).toEqual(expect.arrayContaining(['v1.2.3', '--draft', `./${archive}`, './paddock.rb', './SHA256SUMS']));
  expect((await execa('sha256sum', ['--check', 'SHA256SUMS'], { cwd: release, lines: true })).stdout).toHaveLength(3);

  // Homebrew cannot run here either. This class prints the formula's declarations.
  const homebrew =
    'class Formula; def self.method_missing(name, *args) = puts("#{name} #{args.first}"); def self.test; end; end';
  const formula = await execa('ruby', ['-e', `${homebrew}; load "./paddock.rb"`], { cwd: release, lines: true });
  expect(formula.stdout).toEqual(
    expect.arrayContaining([
      `url https://git.invalid/owner/fork/releases/download/v1.2.3/${archive}`,
      `sha256 ${createHash('sha256').update(archive).digest('hex')}`,
      'depends_on qemu',
    ]),
  );
});

test("the action's script installs Paddock from a bare checkout, and names the directory that holds the images", async () => {
  const [source, runner] = [temporaryDirectory('paddock-source-'), temporaryDirectory('paddock-runner-')];
  commitWorkingTree(source);
  mkdirSync(join(runner, 'bin'));
  writeFileSync(join(runner, 'bin', 'sudo'), '#!/bin/sh\n', { mode: 0o755 });
  const env = {
    PATH: `${runner}/bin:${process.env['PATH']}`,
    RUNNER_ENVIRONMENT: 'github-hosted',
    RUNNER_TEMP: runner,
    GITHUB_PATH: join(runner, 'path'),
    GITHUB_OUTPUT: join(runner, 'output'),
    PADDOCK_HOME: join(runner, 'home'),
    PADDOCK_CACHE: join(runner, 'cache'),
    IMAGES: 'u24 el9',
  };
  await execa(join(source, 'scripts', 'prepare-runner.sh'), { cwd: runner, env });
  const paddock = join(readFileSync(env.GITHUB_PATH, 'utf8').trim(), 'paddock');
  expect((await execa(paddock, ['--version'])).stdout).toBe(JSON.parse(read('package.json')).version);
  expect(readFileSync(env.GITHUB_OUTPUT, 'utf8').split('\n')).toEqual([
    `image-directory=${env.PADDOCK_CACHE}/images`,
    'had-images=false',
    expect.stringMatching(/^cache-key=paddock-catalog-\w+-\d{4}-\d\d-[0-9a-f]{16}$/u),
    '',
  ]);

  // A self-hosted runner keeps its images. The installation is not repeated.
  writeFileSync(join(runner, 'bin', 'npm'), '#!/bin/sh\n', { mode: 0o755 });
  mkdirSync(join(env.PADDOCK_CACHE, 'images'), { recursive: true });
  writeFileSync(join(env.PADDOCK_CACHE, 'images', 'local-private.amd64.json'), '{}');
  await execa(join(source, 'scripts', 'prepare-runner.sh'), { cwd: runner, env });
  expect(readFileSync(env.GITHUB_OUTPUT, 'utf8')).toContain('had-images=true');
});
