// Gives a mini guest programs of the host, each behind a script that starts it with the host's libraries.
import { execFileSync } from 'node:child_process';
import { copyFileSync, mkdirSync, realpathSync, writeFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { rootShell } from '../commands.ts';
import type { Lab } from '../open-lab.ts';

/** Prints the files of the modules that share-events.py imports. */
const listModules = `import ctypes, mmap, os, select, struct, sys, encodings.ascii
print(*(module.__file__ for module in sys.modules.values() if hasattr(module, "__file__")))`;

/** Installs /usr/bin/python3, which every real image has, and the other programs. The watcher then logs in again. */
export async function installPython(lab: Lab, node: string, others: readonly string[] = []): Promise<void> {
  const modules = execFileSync('/usr/bin/python3', ['-I', '-S', '-c', listModules], { encoding: 'utf8' });
  await installPrograms(lab, node, ['python3', ...others], modules.trim().split(' '));
  const pid = '"$(cat /run/paddock-share-events/pid)"';
  await lab.guest(node, `kill ${pid}; until grep -qs serve.py /proc/${pid}/cmdline; do sleep 0.2; done`, rootShell);
}

/** `modules` are further files that the programs load. */
export async function installPrograms(lab: Lab, node: string, names: readonly string[], modules: string[] = []) {
  const stage = join(lab.folder, 'host-programs');
  const copy = (file: string, path: string) => {
    mkdirSync(dirname(join(stage, path)), { recursive: true });
    copyFileSync(realpathSync(file), join(stage, path));
  };
  const programs = names.map((name) => `/usr/bin/${name}`);
  for (const file of [...programs, ...modules]) copy(file, join('opt/host', file));
  const linked = [...programs, ...modules.filter((file) => file.endsWith('.so'))];
  const libraries = execFileSync('ldd', linked, { encoding: 'utf8' }).match(/\/\S+(?= \()/gu) ?? [];
  for (const file of libraries) copy(file, join('opt/host/lib', basename(file)));
  const loader = `/opt/host/lib/${basename(libraries.find((file) => file.includes('/ld-')) ?? '')}`;
  mkdirSync(join(stage, 'usr/bin'), { recursive: true });
  for (const program of programs) {
    const script = `#!/bin/sh\nexec ${loader} --library-path /opt/host/lib /opt/host${program} "$@"\n`;
    writeFileSync(join(stage, program), script, { mode: 0o755 });
  }
  await lab.check(['cp', '-r', stage, `${node}:/tmp/host-programs`]);
  const install =
    'cp -r /tmp/host-programs/opt /; cp /tmp/host-programs/usr/bin/* /usr/bin; rm -r /tmp/host-programs; sync';
  await lab.guest(node, install, rootShell);
}
