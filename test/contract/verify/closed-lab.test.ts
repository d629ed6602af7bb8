import { expect, onTestFinished, test } from 'vitest';
import { temporaryDirectory } from '../../fakes/temporary-directory.ts';
import { openLab } from '../../lab/open-lab.ts';
import { spawnCommand } from '../../lab/run-command.ts';
import { needs } from '../../setup/needs.ts';

/** A stand-in for a share's server that waits for a VM. */
function serverIn(folder: string) {
  const argv = ['sh', '-c', 'kill -STOP $$', 'virtiofsd', `--socket-path=${folder}/run/vm.fs0`] as const;
  const server = spawnCommand(argv, { cwd: '/', env: process.env, timeoutMs: 60_000 });
  onTestFinished(() => void server.child.kill('SIGKILL'));
  return server;
}

test('closing a lab ends only its own share servers', needs('Linux', process.platform === 'linux'), async () => {
  const lab = openLab({ manifest: '', cache: temporaryDirectory('paddock-cache-') });
  const [own, other] = [serverIn(lab.folder), serverIn(`${lab.folder}-other`)];
  await lab.close();
  expect(await own.finished).toMatchObject({ signal: 'SIGKILL' });
  expect(other.child.signalCode).toBeNull();
});
