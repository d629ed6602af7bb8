import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { temporaryDirectory } from '../../fakes/temporary-directory.ts';
import { removeAbandonedLabs } from '../../lab/abandoned-labs.ts';
import { checkout } from '../../lab/checkout.ts';
import { spawnCommand } from '../../lab/run-command.ts';
import { needs } from '../../setup/needs.ts';

function sleepIn(cwd: string) {
  const command = spawnCommand(['sleep', '1000'], { cwd, env: process.env });
  onTestFinished(() => void command.child.kill());
  return command;
}

test('a lab and its commands end only after their owner', needs('Linux', process.platform === 'linux'), async () => {
  const folder = temporaryDirectory('paddock-abandoned-');
  const [owner, command] = [sleepIn(checkout), sleepIn(folder)];
  const records = join(checkout, '.cache', 'test-labs');
  mkdirSync(records, { recursive: true });
  writeFileSync(join(records, `${owner.child.pid} ${encodeURIComponent(folder)}`), '');
  removeAbandonedLabs();
  expect(existsSync(folder)).toBe(true);

  owner.child.kill();
  await owner.finished;
  removeAbandonedLabs();
  expect(await command.finished).toMatchObject({ signal: 'SIGKILL' });
  expect(existsSync(folder)).toBe(false);
});
