/** @module-tag root */
// A packaged client, with Node.js 18 first on its PATH, and a server that has no usable Node.js.
import { execFileSync } from 'node:child_process';
import { appendFileSync, existsSync, readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { prepareCondaPackage } from '../../lab/packages/conda-package.ts';
import { remoteCli } from '../../lab/remote/remote-cli.ts';
import { openRemoteHosts, type RemoteHosts } from '../../lab/remote/remote-hosts.ts';
import { oneNode } from '../../lab/two-nodes.ts';
import { until } from '../../lab/until.ts';

let hosts: RemoteHosts;
const { check, json, shell } = remoteCli(() => hosts);
const builds = () => join(hosts.homes.server, '.cache/paddock-builds');
const entries = (pattern) => (existsSync(builds()) ? readdirSync(builds()) : []).filter((name) => pattern.test(name));
const runtime = () => statSync(join(builds(), entries(/^node-/u)[0], 'node'));

/** Shadows a program of the server until the test ends. */
function shadow(name, body) {
  hosts.onServer(`printf '#!/bin/sh\\n%s\\n' '${body}' >.local/bin/${name} && chmod +x .local/bin/${name}`);
  onTestFinished(() => void hosts.onServer(`rm -f .local/bin/${name}`));
}

beforeAll(async () => {
  hosts = await openRemoteHosts({ packaged: true });
  execFileSync('cp', ['-a', join(prepareCondaPackage('nodejs', '18'), '..'), join(hosts.folder, 'node18')]);
  hosts.env.PATH = `${join(hosts.folder, 'node18', 'bin')}:${hosts.env.PATH}`;
  hosts.write('paddock.yml', oneNode);
  expect((await shell('node --version')).stdout).toMatch(/^v18\./u);
}, 20 * 60_000);
afterAll(() => hosts.close());

test('a server of another platform gets nothing', async () => {
  shadow('uname', 'echo Linux riscv64');
  const { reason, message } = await json('plan --remote server', { exit: 3 });
  expect([reason, message]).toEqual(['remote_node_unusable', expect.stringContaining('linux-riscv64')]);
  expect(entries(/./u)).toEqual([]);
});

test('a runtime that arrives damaged is not installed', async () => {
  shadow('tar', '/bin/tar "$@" && echo >>"$4/node"');
  expect(await json('plan --remote server', { exit: 1 })).toMatchObject({ reason: 'remote_start_failed' });
  expect(entries(/./u)).toEqual([]);
});

test('the lab runs on the runtime that the client sends', async () => {
  await check('up --remote server');
  await check('exec meta -- true');
  expect(readdirSync(join(builds(), entries(/^node-/u)[0]))).toEqual(['LICENSE', 'node']);
  expect(JSON.parse((await shell('paddock-inventory --list')).stdout).all.hosts).toHaveLength(1);
});

test('an upgraded client reuses the runtime, also beside an old Node.js', async () => {
  shadow('node', 'echo v18.20.4');
  const { ino } = runtime();
  const [name] = readdirSync(join(hosts.folder, 'my tools'));
  appendFileSync(join(hosts.folder, 'my tools', name, 'lib/paddock/package.json'), '\n');
  await check('exec meta -- true');
  expect(entries(/^[0-9a-f]{32}$/u)).toHaveLength(2);
  expect(runtime()).toMatchObject({ ino, nlink: 3 });
});

test('a runtime that was damaged on the server is sent again', async () => {
  await check('stop');
  await until('the workers to exit', () => hosts.workers().length === 0);
  const { size } = runtime();
  hosts.onServer('truncate -s 1M .cache/paddock-builds/node-*/node');
  await check('start meta');
  expect(runtime().size).toBe(size);
  await check('purge --yes');
  expect(hosts.vms()).toEqual([]);
});
