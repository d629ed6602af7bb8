import { mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { buildSync } from 'esbuild';

const bundles = new Map<string, string>();

export interface FakeQemu {
  /** Put this first on PATH. */
  readonly folder: string;
  /** Replaces the control file. See FAKE-QEMU.md. */
  readonly tell: (control: object) => void;
  /** The journal entries, oldest first. */
  readonly journal: () => readonly FakeEntry[];
}

export interface FakeEntry {
  readonly event: 'launch' | 'command' | 'link' | 'end' | 'qemu-img';
  readonly pid: number;
  readonly name?: string;
  readonly uuid?: string;
  readonly command?: string;
  readonly device?: string;
  readonly up?: boolean;
  readonly why?: string;
  readonly verb?: string;
  readonly argv?: readonly string[];
}

/** Installs the fake executables in a directory, which also holds the control file and the journal. */
export function installFakeQemu(folder: string): FakeQemu {
  mkdirSync(folder, { recursive: true });
  writeFileSync(join(folder, 'qemu-img'), `#!${process.execPath}\n${bundle('qemu-img.mjs')}`, { mode: 0o755 });
  const emulator = join(folder, 'emulator.cjs');
  writeFileSync(emulator, bundle('emulator.mjs'));
  // The gateway runs the program that a VM's first argument names, which a shebang would make `node`.
  const launcher = `#!/bin/bash\nexec -a "$0" '${process.execPath}' '${emulator}' "$@"\n`;
  writeFileSync(join(folder, 'qemu-system-x86_64'), launcher, { mode: 0o755 });
  const journalFile = join(folder, 'journal.jsonl');
  writeFileSync(journalFile, '');
  return {
    folder,
    tell: (control) => {
      writeFileSync(join(folder, 'control.new'), JSON.stringify(control));
      renameSync(join(folder, 'control.new'), join(folder, 'control.json'));
    },
    journal: () =>
      readFileSync(journalFile, 'utf8')
        .split('\n')
        .filter((line) => line !== '')
        .map((line) => JSON.parse(line) as FakeEntry),
  };
}

/** The crash tests start these programs thousands of times, and one CommonJS file starts faster than several ES modules. */
function bundle(module: string): string {
  const entryPoints = [join(import.meta.dirname, 'fake-qemu', module)];
  const options = { entryPoints, bundle: true, platform: 'node', format: 'cjs', write: false } as const;
  const code =
    bundles.get(module) ??
    buildSync(options)
      .outputFiles.map((file) => file.text)
      .join('');
  bundles.set(module, code);
  return code;
}
