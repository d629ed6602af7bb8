/** @module-tag root */
// Follows docs/develop.md with the macOS adapter, a Mac's account and home directory, and 9p.
import { chownSync, cpSync, mkdirSync, rmdirSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { darwinEnvironment, darwinTools } from '../fakes/darwin-host.ts';
import { createProject, followDevelopPage, timeoutMs } from './develop.ts';

const patience = { timeout: 300_000, interval: 2_000 };

test('a developer with a Mac follows the page', { timeout: timeoutMs }, async () => {
  if (mkdirSync('/Users', { recursive: true }) !== undefined) onTestFinished(() => rmdirSync('/Users'));
  const project = createProject({
    server: 'node_modules/.bin/nodemon',
    dependencies: { nodemon: '3.1.15', vite: '8.4.6' },
    files: { 'site/lib/page.js': "export default 'first';\n" },
  });
  const account = { userId: 501, groupId: 20, parent: '/Users' };
  await followDevelopPage({ image: 'generic', project, account, prepare: becomeMac, whileServing });
});

function becomeMac({ lab, env }) {
  const darwin = darwinEnvironment(lab.folder);
  chownSync(darwin.accessLog, lab.uid, lab.gid);
  cpSync(darwinTools, join(lab.folder, '.local', 'bin'), { recursive: true });
  env.NODE_OPTIONS = darwin.env.NODE_OPTIONS;
}

async function whileServing({ cwd, run, spawn }) {
  const inNode = async (words) => (await run(`paddock exec ${words}`)).stdout;
  expect(await inNode("-- sh -c 'id -u; id -g; pwd; findmnt -fno FSTYPE -T .'")).toBe(`501\n20\n${cwd}\n9p`);
  expect(JSON.parse((await run('paddock status --json')).stdout).nodes).toMatchObject([{ polledShares: ['/src'] }]);
  expect((await run('paddock status')).stdout).not.toContain('watched');

  expect(await inNode('-- systemctl --user is-system-running --wait')).toBe('running');
  expect(await inNode('-- systemctl --user show-environment')).toContain('CHOKIDAR_USEPOLLING=1');
  await inNode('-- systemd-run --user --unit greeting echo from a user unit');
  await expect
    .poll(() => inNode('-- journalctl --user --unit greeting -o cat'), patience)
    .toMatch(/^from a user unit/mu);

  expect(await inNode('-e CHOKIDAR_USEPOLLING=0 -- printenv CHOKIDAR_USEPOLLING')).toBe('0');
  const vite = spawn('paddock exec -- node_modules/.bin/vite site');
  const readModule = async () => (await run('curl -s http://localhost:5173/lib/page.js || true')).stdout;
  await expect.poll(readModule, patience).toContain('first');
  await run('sed -i s/first/second/ site/lib/page.js');
  await expect.poll(readModule, patience).toContain('second');
  vite.child.kill('SIGINT');
  await vite.finished;
}
