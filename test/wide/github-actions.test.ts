// GitHub cannot run here. These tests lint the workflows, and run the action's script with a stand-in for sudo.
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { execa } from 'execa';
import { expect, test } from 'vitest';
import { parse, stringify } from 'yaml';
import { imageFamilies } from '../../src/core/image/publishers.ts';
import { temporaryDirectory } from '../fakes/temporary-directory.ts';
import { checkout } from '../lab/checkout.ts';
import { prepareCondaPackage } from '../lab/conda-package.ts';
import { commitWorkingTree } from '../lab/source-repository.ts';

const read = (file) => readFileSync(join(checkout, file), 'utf8');

test("actionlint accepts the workflows, the action's inputs and the manual's example", async () => {
  const actionlint = join(prepareCondaPackage('actionlint', '1.7'), 'actionlint');
  const options = { cwd: checkout, reject: false, all: true };
  expect(await execa(actionlint, options)).toMatchObject({ all: '', exitCode: 0 });
  const [, example] = /```yaml\n(.*?)```/su.exec(read('docs/github-actions.md'));
  const input = example.replace(/OWNER\/paddock@\S+/u, './');
  const args = ['-stdin-filename', join(checkout, '.github/workflows/verify.yml'), '-'];
  expect(await execa(actionlint, args, { ...options, input })).toMatchObject({ all: '', exitCode: 0 });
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

test("the action's script installs Paddock from a bare checkout, and names the directory that holds the images", async () => {
  const [source, runner] = [temporaryDirectory('paddock-source-'), temporaryDirectory('paddock-runner-')];
  commitWorkingTree(source);
  mkdirSync(join(runner, 'bin'));
  writeFileSync(join(runner, 'bin', 'sudo'), '#!/bin/sh\n', { mode: 0o755 });
  const env = {
    PATH: `${runner}/bin:${process.env['PATH']}`,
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
