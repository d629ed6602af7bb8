// Runs the macOS adapter on Linux. ps, lsof and bsdtar are real; ioreg, sysctl and vm_stat are stand-ins.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, vi } from 'vitest';

export const darwinTools = join(import.meta.dirname, 'darwin');
const darwinPath = `${darwinTools}:${process.env['PATH'] ?? ''}`;

/** Puts the tools on PATH for each test of the current suite. */
export function useDarwinTools() {
  beforeEach(() => void vi.stubEnv('PATH', darwinPath));
  afterEach(() => void vi.unstubAllEnvs());
}

const preload = `
Object.defineProperty(process, 'platform', { value: 'darwin' });
const fs = require('node:fs');
for (const api of [fs, fs.promises]) {
  for (const name of Object.keys(api).filter((key) => /^(open|read(File|dir|link)|l?stat|access|exists)(Sync)?$/.test(key))) {
    api[name] = new Proxy(api[name], {
      apply(original, self, args) {
        if (/^[/](proc|sys|etc[/]machine-id)([/]|$)/.test(args[0])) fs.appendFileSync(__filename + '.log', args[0] + ' ');
        return Reflect.apply(original, self, args);
      },
    });
  }
}`;

/** The environment in which the CLI takes this host for a Mac. `accessLog` lists the Linux-only files that it reads. */
export function darwinEnvironment(directory: string) {
  const script = join(directory, 'darwin.cjs');
  const accessLog = `${script}.log`;
  writeFileSync(script, preload);
  writeFileSync(accessLog, '');
  return { env: { PATH: darwinPath, NODE_OPTIONS: `--require ${script}` }, accessLog };
}
