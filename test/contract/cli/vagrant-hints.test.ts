// What the commands say to a user who comes from Vagrant.
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, expect, test } from 'vitest';
import { boxFileRefusal } from '../../../src/core/image/box-files.ts';
import { temporaryDirectory } from '../../fakes/temporary-directory.ts';
import { runInProcess } from '../../unit/cli/run-in-process.ts';

const vagrantfile = 'Vagrant.configure("2") do |config|\n  config.vm.network "private_network", ip: "10.0.0.5"\nend\n';
const conversion = ['paddock init --from Vagrantfile'];
let root = '';

const write = (name: string, text: string) => writeFileSync(join(root, 'project', name), text);
const writeImage = (image: string) => write('paddock.yml', `all: { hosts: { 10.10.10.10: { vm_image: ${image} } } }\n`);

async function run(line: string) {
  const options = { cwd: join(root, 'project'), env: { PADDOCK_HOME: undefined } };
  const { exit, stdout } = await runInProcess(['--json', ...line.split(' ')], root, options);
  return { exit, ...JSON.parse(stdout) };
}

beforeEach(() => {
  root = temporaryDirectory('paddock-hints-');
  mkdirSync(join(root, 'project/.git'), { recursive: true });
});

test.each(['up', 'plan', 'validate', 'provision', 'ssh', 'stop', 'inventory', 'snapshot save a'])(
  '%s suggests the conversion of a Vagrantfile, and fails as it does without one',
  async (line) => {
    const { exit, reason, next } = await run(line);
    expect(next).not.toEqual(conversion);
    write('Vagrantfile', vagrantfile);
    expect(await run(line)).toMatchObject({ exit, reason, next: conversion });
  },
);

test('a Vagrantfile is not suggested beside a manifest, or in place of a file that the user named', async () => {
  write('Vagrantfile', vagrantfile);
  expect(await run('plan -f other.yml')).toMatchObject({ reason: 'manifest_not_found', next: [] });
  writeImage('u24');
  expect(await run('start')).toMatchObject({ reason: 'no_deployment', next: ['paddock up'] });
});

test.each([
  ['Vagrantfile', 'load "machines.rb"\n'],
  ['cluster.rb', vagrantfile],
])('-f %s gives one error', async (name, text) => {
  write(name, text);
  expect(await run(`up -f ${name}`)).toMatchObject({
    exit: 2,
    failures: [{ reason: 'manifest_is_vagrantfile' }],
    next: [`paddock init --from ${name}`],
  });
});

test.each([
  ['ubuntu/jammy64', 'use u22'],
  ['package.box', boxFileRefusal],
  ['https://example.invalid/a.box', boxFileRefusal],
])('%s is explained wherever an image is named', async (image, advice) => {
  const message = expect.stringContaining(advice);
  for (const line of [`init --image ${image}`, `image pull ${image}`])
    expect(await run(line)).toMatchObject({ exit: 2, reason: 'image_unknown', message });
  writeImage(image);
  expect(await run('validate')).toMatchObject({ exit: 2, reason: 'bad_image', message });
});

test('a box file is refused as an import and as a hosted image, without its credentials', async () => {
  const url = 'https://user:hunter2@example.invalid/a.box?token=hunter2';
  writeImage(`{ url: "${url}", sha256: ${'a'.repeat(64)} }`);
  for (const line of ['validate', 'image import package.box', `image import ${url}`]) {
    const answer = await run(line);
    expect(answer).toMatchObject({ exit: 2, message: expect.stringContaining(boxFileRefusal) });
    expect(JSON.stringify(answer)).not.toContain('hunter2');
  }
});

test('a local image may have a name that ends in .box', async () => {
  writeImage('local-old.box');
  expect(await run('validate')).toMatchObject({ exit: 0 });
});
