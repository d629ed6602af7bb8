// `forget --detach` and `attach` for a lab whose name on the server is that of another lab of the client.
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { ServerConnection } from '../../../../src/lab/remote/connection.ts';
import { ok } from '../../../../src/core/errors/result.ts';
import { createTestDirectory, runInProcess } from '../run-in-process.ts';

let root;
const homes = { default: '.paddock', shop: '.paddock-labs/shop' };
const recordPath = (lab) => join(root, homes[lab], 'remote.json');
const nameOnServer = (lab) => JSON.parse(readFileSync(recordPath(lab), 'utf8')).name;

function run(project, line) {
  mkdirSync(join(root, project), { recursive: true });
  return runInProcess(line.split(' '), root, { cwd: join(root, project), env: { PADDOCK_HOME: undefined } });
}

function record(lab, name) {
  mkdirSync(join(root, homes[lab]), { recursive: true });
  writeFileSync(recordPath(lab), JSON.stringify({ server: 'server', name, inUse: true }));
}

beforeEach(async () => {
  root = createTestDirectory();
  vi.spyOn(ServerConnection.prototype, 'ask').mockResolvedValue(ok(true));
  vi.spyOn(ServerConnection.prototype, 'askOpen').mockResolvedValue(ok(null));
  await run('a/shop', 'init --lab default');
  await run('b/shop', 'init');
  record('default', 'shop');
  record('shop', 'shop-2');
});
afterEach(() => vi.restoreAllMocks());

test('the printed command attaches the detached lab, and leaves the other lab alone', async () => {
  const { stdout } = await run('a/shop', 'forget default --detach');
  expect(existsSync(recordPath('default'))).toBe(false);
  const attached = await run('a/shop', `--json ${/run: paddock (.*)/u.exec(stdout)[1]}`);
  expect(JSON.parse(attached.stdout)).toMatchObject({ lab: 'default', project: join(root, 'a/shop') });
  expect([nameOnServer('default'), nameOnServer('shop')]).toEqual(['shop', 'shop-2']);
});

test('a lab that is attached again has its created passwords', async () => {
  const labId = '0b9c1c7e-1111-4222-8333-444455556666';
  const password = (lab) => join(root, '.paddock-labs', lab, 'paddock-rehearsal/passwords/db');
  vi.spyOn(ServerConnection.prototype, 'askOpen').mockResolvedValue(ok(labId));
  writeFileSync(recordPath('shop'), JSON.stringify({ server: 'server', name: 'shop-2', inUse: true, labId }));
  mkdirSync(dirname(password('shop')), { recursive: true });
  writeFileSync(password('shop'), 'secret', { mode: 0o600 });
  const { stdout } = await run('b/shop', 'forget shop --detach');
  expect(JSON.parse((await run('b/shop', '--json list')).stdout).labs.map(({ name }) => name)).toEqual(['default']);
  await run('b/shop', /run: paddock (.*)/u.exec(stdout)[1]);
  expect(readFileSync(password('shop-2'), 'utf8')).toBe('secret');
  expect(readdirSync(join(root, '.paddock-labs/.detached'))).toEqual([]);
});

test.each([
  'attach other --remote server --as shop',
  'attach shop-2 --remote server --as second',
  'attach ../shop --remote server --as second',
  'attach shop --as second',
])('%s is refused', async (line) => {
  expect(JSON.parse((await run('a/shop', `--json ${line}`)).stdout).reason).toBe('usage_error');
  expect([nameOnServer('default'), nameOnServer('shop')]).toEqual(['shop', 'shop-2']);
  expect(existsSync(join(root, '.paddock-labs/second'))).toBe(false);
});
