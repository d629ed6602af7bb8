/** @module-tag root */
// Runs the reporter of listeners in a network namespace, on a host that stands for a guest without tracing.
import { spawn } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { expect, onTestFinished, test } from 'vitest';
import { parseListeners } from '../../../src/core/guest/listeners.ts';
import { temporaryDirectory } from '../../fakes/temporary-directory.ts';
import { checkout } from '../../lab/checkout.ts';

const server = `const [title, port, uid] = process.argv.slice(1);
process.title = title;
if (uid) process.setuid(Number(uid));
require('node:net').createServer().listen(3000 + Number(port));`;
const nobody = 65_534;

test("reports the user's programs and published ports, but no daemon and no forward of the SSH server", async () => {
  const script = join(temporaryDirectory('paddock-report-'), 'report.sh');
  const text = readFileSync(join(checkout, 'qemu/guest/report-changes.sh'), 'utf8');
  writeFileSync(script, text.replace('  trace_listeners &&', '  false &&'));
  const servers = `"$@" postgres 1 & "$@" dockerd 2 & "$@" sshd-session 3 ${nobody} &
    "$@" vite 4 ${nobody} & SUDO_UID=${nobody} "$@" nginx 5 & "$@" docker-proxy 6 & "$@" conmon 7 &
    until [ "$(grep -c ' 0A ' /proc/net/tcp /proc/net/tcp6 | awk -F: '{ n += $2 } END { print n }')" = 7 ]; do sleep 0.1; done
    exec bash "$0" listeners nobody`;
  const argv = ['--net', 'sh', '-c', servers, script, process.execPath, '-e', server];
  const child = spawn('unshare', argv, { detached: true, env: { PATH: process.env['PATH'] } });
  onTestFinished(() => void process.kill(-child.pid, 'SIGKILL'));
  const { value: line } = await createInterface({ input: child.stdout })[Symbol.asyncIterator]().next();
  expect(
    parseListeners(line)
      .map(({ port }) => port)
      .sort(),
  ).toEqual([3004, 3005, 3006, 3007]);
});
