// Runs copies on this host, with the real tar, scp and SFTP server. Only ssh is a stand-in.
import { execFileSync, spawnSync } from 'node:child_process';
import { statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { onTestFinished } from 'vitest';
import { createGuest } from '../../../src/host/ssh/guest.ts';
import { createClock } from '../../../src/host/system/clock-ids.ts';
import { createPrograms } from '../../../src/host/system/exec.ts';
import { createProcesses } from '../../../src/host/system/linux.ts';
import { temporaryDirectory } from '../../fakes/temporary-directory.ts';
import { packed } from '../host/provision/packed.ts';
import { copyLaunch } from './copy-launch.ts';
import { fixtureTarget, shippedScripts } from './script-fixture.ts';

const toolSets = {
  GNU: '',
  BusyBox: 'busybox --install -s tools; ln -sf "$(command -v lksh)" tools/sh',
  'Bash without Python': 'ln -s "$(command -v bash)" tools/sh; ln -s /bin/false tools/python3',
};
export const toolSetNames = Object.keys(toolSets);

/** Copies go from the directory `from` to the directory `to`. The guest's side runs as `uid`. Needs root. */
export function openCopyFixture(tools: string, uid = 0) {
  const root = temporaryDirectory('paddock-copies-');
  const at = (path: string) => `${root}/${path}`;
  const sh = (script: string) => execFileSync('sh', ['-ec', `umask 022; ${script}`], { cwd: root, encoding: 'utf8' });
  const program = (path: string, body: string) => writeFileSync(at(path), `#!/bin/sh\n${body}\n`, { mode: 0o755 });
  sh(`chmod 755 .; mkdir bin hooks tools steps from to; chown ${uid}:${uid} steps to; ${toolSets[tools]}`);
  program(
    'bin/guest',
    `umask 022; exec setsid -w setpriv --reuid ${uid} --regid ${uid} --clear-groups \
      env HOME=${root} PATH=${at('hooks')}:${at('tools')}:/usr/bin:/bin "$@"`,
  );
  program(
    'bin/ssh',
    `for last; do :; done; [ "\${#last}" -lt 8500 ] || exit 255
    [ "$last" != sftp ] || last=/usr/lib/openssh/sftp-server; exec guest sh -c "$last"`,
  );
  program('bin/scp', `exec /usr/bin/scp -S ${at('bin/ssh')} "$@"`);
  const real = createPrograms();
  const redirect = (request) => ({
    ...request,
    executable: '/usr/bin/env',
    arguments: [`PATH=${at('bin')}:/usr/bin:/bin`, request.executable, ...request.arguments],
  });
  const guest = createGuest({
    programs: { run: (each) => real.run(redirect(each)), relay: (each) => real.relay(redirect(each)) },
    processes: createProcesses(),
    clock: createClock(),
    keysDirectory: root,
    scriptsDirectory: shippedScripts,
    terminal: {},
  });

  /** Returns the error message, or null. `.` selects the contents of `from`. */
  async function copy(way: 'step' | 'to_node' | 'from_node', names: readonly string[], options = {}) {
    const sources = names.map((name) => at(`from/${name}`));
    if (way === 'step') {
      const errors = [];
      for (const source of sources) errors.push(await runStep(source, options));
      return errors.find((error) => error !== null) ?? null;
    }
    const { signal } = new AbortController();
    const request = { direction: way, sources, destination: at('to'), recursive: true, signal, ...options };
    const result = await guest.copy(fixtureTarget, request);
    return result.ok ? null : JSON.stringify(result.failures);
  }

  async function runStep(path: string, options: object) {
    const stats = statSync(path);
    const tree = { path: join(path), source: stats.isFile() ? 'file' : 'contents', excluded: [], ...options };
    const payload = await packed(tree);
    writeFileSync(at('steps/payload'), payload);
    const text = copyLaunch({ ...tree, mode: stats.mode, to: at('to') }, payload.length);
    const args = ['sh', '-c', 'eval "$3"', 'paddock', at('steps/payload'), '\n', text];
    const { status, stderr } = spawnSync(at('bin/guest'), args, { cwd: root, encoding: 'utf8', timeout: 300_000 });
    return status === 0 ? null : stderr;
  }

  function mount(options: string, path: string): void {
    sh(`mount ${options} ${path}`);
    onTestFinished(() => void sh(`umount -l ${path}`));
  }
  return { at, sh, program, copy, mount };
}
