// Commands that need no guest.
import { execFileSync } from 'node:child_process';
import { readdirSync, statSync, symlinkSync, writeFileSync } from 'node:fs';
import { delimiter, dirname, join } from 'node:path';
import { workDirectory } from '../bundle.mjs';
import type { Options } from '../options.ts';
import type { Measurement, Suite } from '../runner.ts';
import type { Subject } from '../subject.ts';
import { targets } from '../targets.mjs';

export function startupSuites(options: Options): Suite[] {
  return [[version(options)], [plan(options)], [packagedPlan(options)]];
}

function version({ rounds }: Options): Measurement {
  return {
    groups: ['version'],
    rounds,
    rows: [{ name: '--version', series: 'version', baseline: 'node', target: targets.version }],
    open: (subject) =>
      timeCommands(subject, { node: node('-e', '0'), version: node(subject.build.program, '--version') }),
  };
}

function plan({ rounds }: Options): Measurement {
  return {
    groups: ['default', 'plan'],
    rounds,
    rows: [
      { name: 'plan of 3 nodes', series: 'small', baseline: 'node', target: targets.smallPlan },
      { name: 'plan of 200 nodes', series: 'large', baseline: 'node', target: targets.largePlan },
    ],
    open(subject) {
      const planOf = (count: number) => node(subject.build.program, ...planArgs(count));
      return timeCommands(subject, { node: node('-e', '0'), small: planOf(3), large: planOf(200) });
    },
  };
}

/** Runs both installations as a shell would, so each pays for its own launcher. */
function packagedPlan({ rounds }: Options): Measurement {
  return {
    groups: ['package'],
    rounds,
    rows: [
      { name: 'plan from the package', series: 'direct', baseline: 'npm', target: targets.packagedPlan },
      { name: 'plan from the package, through a link', series: 'linked', baseline: 'npm' },
      { name: 'Size of the archive', series: 'size', unit: 'MiB' },
    ],
    open(subject) {
      const { root } = subject.build;
      const directory = workDirectory();
      const find = (suffix: string) =>
        join(
          directory,
          readdirSync(directory).find((name) => name.endsWith(suffix)),
        );
      runCommand(node(join(root, 'scripts', 'package.mjs'), '--format', 'tar.gz', '--output', directory), {
        cwd: root,
      });
      runCommand(['tar', '-xzf', find('.tar.gz'), '-C', directory]);
      runCommand(['npm', 'pack', '--pack-destination', directory], { cwd: root });
      runCommand(['npm', 'install', '--global', '--prefix', join(directory, 'npm'), find('.tgz')]);
      const packaged = join(find(process.arch), 'bin', 'paddock');
      symlinkSync(packaged, join(directory, 'link'));
      subject.record('size', statSync(find('.tar.gz')).size / 2 ** 20);
      const args = planArgs(3);
      return timeCommands(subject, {
        npm: [join(directory, 'npm', 'bin', 'paddock'), ...args],
        direct: [packaged, ...args],
        linked: [join(directory, 'link'), ...args],
      });
    },
  };
}

/** Runs each command once to warm the caches, and returns a round that times them all. */
function timeCommands(subject: Subject, commands: Record<string, string[]>) {
  const env = { ...process.env, PATH: `${dirname(process.execPath)}${delimiter}${process.env['PATH']}` };
  for (const argv of Object.values(commands)) runCommand(argv, { env });
  return async () => {
    for (const [series, argv] of Object.entries(commands)) await subject.time(series, () => runCommand(argv, { env }));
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

function runCommand([command, ...args]: string[], options = {}): void {
  execFileSync(command, args, { ...options, stdio: ['ignore', 'ignore', 'pipe'] });
}
