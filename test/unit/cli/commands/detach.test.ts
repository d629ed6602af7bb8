// `forget --detach` and `attach` for a lab whose name on the server is that of another lab of the client.
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { ServerConnection } from '../../../../src/api/remote/connection.ts';
import { ok } from '../../../../src/core/errors/result.ts';
import { createTestDirectory, runInProcess } from '../run-in-process.ts';

let root: string;
const homes = { default: '.paddock', shop: '.paddock-labs/shop' };
const recordPath = (lab: string) => join(root, homes[lab], 'remote.json');
const nameOnServer = (lab: string) => JSON.parse(readFileSync(recordPath(lab), 'utf8')).name;

function run(project: string, line: string) {
  mkdirSync(join(root, project), { recursive: true });
  return runInProcess(line.split(' '), root, { cwd: join(root, project), env: { PADDOCK_HOME: undefined } });
}

function record(lab: string, name: string) {
  mkdirSync(join(root, homes[lab]), { recursive: true });
  writeFileSync(recordPath(lab), JSON.stringify({ server: 'server', name, inUse: true }));
}

beforeEach(async () => {
  root = createTestDirectory();
  vi.spyOn(ServerConnection.prototype, 'ask').mockResolvedValue(ok(true));
  vi.spyOn(ServerConnection.prototype, 'askOpen').mockResolvedValue(ok(null));
  await run('a/shop', 'init');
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
