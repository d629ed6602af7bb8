import { chmodSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { NodeName, Uuid } from '../../../src/core/base/primitives.ts';
import { createClock } from '../../../src/host/system/clock-ids.ts';
import type { GuestDependencies } from '../../../src/host/ssh/exec.ts';
import { createPrograms } from '../../../src/host/system/exec.ts';
import { createProcesses } from '../../../src/host/system/linux.ts';
import { temporaryDirectory } from '../../fakes/temporary-directory.ts';

export const shippedScripts = join(process.cwd(), 'qemu/guest');

export const fixtureTarget = {
  name: 'node-1' as NodeName,
  uuid: '0b9c1c7e-1111-4222-8333-444455556666' as Uuid,
  user: 'dba',
  port: 1,
};

export type ScriptFixture = ReturnType<typeof openScriptFixture>;

/**
 * Simulates a guest on this host: `ssh` passes its last argument to a shell, and `sudo` allows everything. Paths in
 * /run and /var/lib are redirected to the fixture directory.
 */
export function openScriptFixture() {
  const directory = temporaryDirectory('paddock-script-');
  for (const name of ['bin', 'run', 'scripts', 'var']) mkdirSync(join(directory, name));
  /** Shadows a program on PATH. */
  const program = (name: string, body: string) => {
    writeFileSync(join(directory, 'bin', name), `#!/bin/sh\n${body}\n`);
    chmodSync(join(directory, 'bin', name), 0o755);
  };
  /** Sets the content of the `report` script. */
  const script = (text: string) => {
    writeFileSync(join(directory, 'scripts', 'report.sh'), text);
  };
  program(
    'ssh',
    `for last in "$@"; do :; done\nexec sh -c "$(printf '%s' "$last" | sed 's,/var/lib/,${directory}/var/,g')"`,
  );
  program('sudo', 'shift\nexec "$@"');
  const runner = readFileSync(join(shippedScripts, 'run-script.sh'), 'utf8')
    .replaceAll('/run/', `${directory}/run/`)
    .replace(' PATH=', ` PATH=${directory}/bin:`);
  writeFileSync(join(directory, 'scripts', 'run-script.sh'), runner);
  script('exit 0\n');
  const bounded = createPrograms();
  const path = `${directory}/bin:${process.env['PATH'] ?? ''}`;
  const world: GuestDependencies = {
    programs: {
      ...bounded,
      run: (request) =>
        bounded.run({ ...request, executable: join(directory, 'bin', 'ssh'), env: { PATH: path, HOME: directory } }),
    },
    processes: createProcesses(),
    clock: createClock(),
    keysDirectory: directory,
    scriptsDirectory: join(directory, 'scripts'),
    terminal: { stdin: false, stdout: false },
  };
  return { folder: directory, world, program, script };
}
