// GitHub cannot run here. These tests lint the workflows, and run the action's script with a stand-in for sudo.
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { execa } from 'execa';
import { expect, test } from 'vitest';
import { parse } from 'yaml';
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
    expect.stringMatching(/^cache-key=paddock-images-\w+-\d{4}-\d\d-[0-9a-f]{16}$/u),
    '',
  ]);
});
