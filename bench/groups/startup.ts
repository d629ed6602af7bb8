// Commands that need no guest.
import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { workDirectory } from '../bundle.mjs';
import type { Options } from '../options.ts';
import type { Measurement, Suite } from '../runner.ts';
import type { Subject } from '../subject.ts';

export function startupSuites(options: Options): Suite[] {
  return [[plan(options)]];
}

function plan({ rounds }: Options): Measurement {
  return {
    groups: ['default', 'plan'],
    rounds,
    rows: [
      { name: 'plan of 3 nodes', series: 'small', baseline: 'node' },
      { name: 'plan of 200 nodes', series: 'large', baseline: 'node' },
    ],
    open(subject) {
      const planOf = (count: number) => node(subject.build.program, ...planArgs(count));
      return timeCommands(subject, { node: node('-e', '0'), small: planOf(3), large: planOf(200) });
    },
  };
}

/** Runs each command once to warm the caches, and returns a round that times them all. */
function timeCommands(subject: Subject, commands: Record<string, string[]>) {
  for (const argv of Object.values(commands)) runCommand(argv);
  return async () => {
    for (const [series, argv] of Object.entries(commands)) await subject.time(series, () => runCommand(argv));
  };
}

function planArgs(count: number): string[] {
  const hosts = Array.from(
    { length: count },
    (_, index) => `        10.10.10.${index + 9}: { nodename: node-${index + 1}, vm_cpu: 1, vm_mem: 256 }`,
  );
  const directory = workDirectory();
  const file = join(directory, 'nodes.yml');
  writeFileSync(
    file,
    `all:\n  vars: { vm_image: local-mini }\n  children:\n    lab:\n      hosts:\n${hosts.join('\n')}\n`,
  );
  return ['--home', join(directory, 'home'), 'plan', '-f', file];
}

function node(...args: string[]): string[] {
  return [process.execPath, ...args];
}

function runCommand([command, ...args]: string[]): void {
  execFileSync(command, args, { stdio: ['ignore', 'ignore', 'pipe'] });
}
