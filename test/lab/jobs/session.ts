// Runs a command line as a user does: typed into an interactive bash on a terminal, or started with pipes.
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, symlinkSync } from 'node:fs';
import { constants } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { onTestFinished } from 'vitest';
import { program } from '../checkout.ts';
import { openTerminal } from '../in-terminal.ts';
import type { Lab } from '../open-lab.ts';
import { spawnCommand } from '../run-command.ts';
import { until } from '../until.ts';

const limitMs = 60_000;

/** Where the user's shell runs, and how its commands reach their machine. */
export interface Place {
  readonly enter: readonly string[];
  readonly cwd: string;
  readonly env: NodeJS.ProcessEnv;
  /** The value of `$run`, which precedes the command. Empty for the host. */
  readonly run: string;
  /** Runs a script on the command's machine, and returns its output. */
  readonly probe: (script: string) => Promise<string>;
}

/** `line` can use `$run` and `$script`, so that it reads the same in every place. */
export interface Launch {
  readonly script?: string;
  readonly line?: string;
  readonly env?: NodeJS.ProcessEnv;
}

const usualLine = '$run bash -c "$script"';

/** Ends a script. It prints its process ID, and waits for a signal. `release` makes it exit with 3. */
export const waiting = `trap 'echo released; exit 3' USR1; echo ready $$; while :; do sleep 0.2; done 2>/dev/null`;

export function onHost({ folder, env }: Lab): Place {
  const probe = async (script) => (await spawnCommand(['sh', '-c', script], { cwd: folder, env }).finished).stdout;
  return { enter: [], cwd: folder, env, run: '', probe };
}

export function inNode(lab: Lab, run = 'paddock exec --', node = 'meta'): Place {
  const bin = join(lab.folder, 'bin');
  mkdirSync(bin, { recursive: true });
  if (!existsSync(join(bin, 'paddock'))) symlinkSync(program, join(bin, 'paddock'));
  const env = { ...lab.env, PATH: `${bin}:${lab.env.PATH}` };
  return { enter: lab.enterNetwork, cwd: lab.folder, env, run, probe: (script) => lab.guest(node, script) };
}

/** Starts the line in its own process group, without a terminal. */
export function withPipes(place: Place, { script = '', line = usualLine, env }: Launch) {
  const command = spawnCommand([...place.enter, 'bash', '-c', line], {
    cwd: place.cwd,
    env: { ...place.env, run: place.run, script, ...env },
  });
  const { child } = command;
  const isRunning = () => child.exitCode === null && child.signalCode === null;
  const signal = (name) => process.kill(-child.pid, name);
  onTestFinished(() => void (isRunning() && signal('SIGKILL')));
  const watched = watch(place, () => command.stdout() + command.stderr());
  return {
    ...watched,
    signal,
    /** Waits for the line to end, and returns its output and its status as a shell reports it. */
    async result() {
      await watched.sees('the end of the output', () => !isRunning() && child.stdout.closed && child.stderr.closed);
      const { exit, signal: cause, stdout, stderr } = await command.finished;
      const errors = stderr.replace(/^(?=.)/gmu, 'stderr: ');
      return tidy(`${stdout}\n${errors}\n[status ${exit ?? 128 + constants.signals[cause]}]`);
    },
  };
}

/** Types the line into a new shell with job control. Its terminal has 30 rows of 200 columns. */
export async function onTerminal(place: Place, { script = '', line = usualLine, env }: Launch) {
  const start = `stty rows 30 cols 200; echo "shell $$"; PS1='\\n[status $?]\\n' exec bash --norc +o history -i`;
  const terminal = openTerminal(start, {
    ...place,
    env: { ...place.env, TERM: 'xterm', SHELL: '/bin/bash', run: place.run, script, ...env },
  });
  onTestFinished(terminal.close);
  // Readline switches bracketed paste on and off around each line.
  const screen = () => terminal.screen().replaceAll('\u001b[?2004h', '').replaceAll('\u001b[?2004l\r', '');
  const watched = watch(place, screen);
  let prompts = 0;
  const prompt = async () => {
    prompts += 1;
    await watched.sees(`prompt ${prompts}`, () => screen().split(/\[status \d+\]\r*\n/u).length > prompts);
  };
  await prompt();
  const shell = Number(/shell (\d+)/u.exec(screen())[1]);
  const device = `/proc/${shell}/fd/0`;
  const foregroundGroup = () => Number(readFileSync(`/proc/${shell}/stat`, 'utf8').split(' ')[7]);
  const offset = screen().length;
  terminal.type(`${line}\r`);
  return {
    ...watched,
    type: terminal.type,
    hangUp: terminal.close,
    /** Waits for the shell's next prompt. */
    prompt,
    /** Types a line for the shell, and waits for its next prompt. */
    async enter(text) {
      terminal.type(`${text}\r`);
      await prompt();
    },
    async foreground() {
      terminal.type('fg\r');
      await watched.sees('a job in the foreground', () => foregroundGroup() !== shell);
    },
    signal: (name) => process.kill(-foregroundGroup(), name),
    /** Writes to the terminal as another job would. */
    print: (text) => execFileSync('sh', ['-c', `printf %s "$0" >${device}`, text]),
    resize: (columns) => execFileSync('stty', ['-F', device, 'cols', String(columns)]),
    /** The terminal's settings, as the shell's next command finds them. */
    async settings() {
      terminal.type('stty -g\r');
      await prompt();
      return /(?:[\da-f]+:){20}/u.exec(screen())[0];
    },
    /** Waits for the next prompt, and returns the screen below the first line. A bare line feed appears as <LF>. */
    async result() {
      await prompt();
      const text = screen()
        .slice(offset)
        .replace(/^.*\r*\n/u, '');
      return tidy(text.replace(/(?<!\r)\n/gu, '<LF>\n').replace(/\r+\n/gu, '\n'));
    },
  };
}

/** Removes empty lines and process IDs. */
function tidy(text) {
  const lines = text.replace(/(ready|\[1\])(?: \d+)+/gu, '$1').split('\n');
  return lines.filter((line) => line !== '').join('\n');
}

function watch({ probe }: Place, output: () => string) {
  /** The processes that the script has named after `ready`, and that may still exist. */
  let pids: string[] = [];
  const sees = (what, condition, timeoutMs = limitMs) =>
    until(what, condition, timeoutMs).catch((error) => {
      throw new Error(`${error.message}:\n${output()}`);
    });
  const states = () => processStates(probe, pids);
  const reaches = async (state) => {
    const deadline = performance.now() + limitMs;
    for (let found = await states(); found.some((each) => each !== state); found = await states()) {
      if (performance.now() > deadline) throw new Error(`the command is ${found}, not ${state}:\n${output()}`);
      await sleep(100);
    }
    if (state === 'gone') pids = [];
  };
  onTestFinished(async () => {
    if (pids.length > 0) await probe(`kill -KILL ${pids.join(' ')} 2>/dev/null; true`);
  });
  return {
    output,
    sees,
    shows: (text, timeoutMs?) => sees(JSON.stringify(text), () => output().includes(text), timeoutMs),
    /** Waits until the script has printed `ready` and its process IDs. */
    async ready() {
      const pattern = /ready ([\d ]+)\r*\n/u;
      await sees('ready', () => pattern.test(output()));
      pids = pattern.exec(output())[1].split(' ');
      return pids;
    },
    states,
    /** Waits until those processes are `running`, `stopped` or `gone`. */
    reaches,
    release: () => probe(`kill -USR1 ${pids[0]}`),
  };
}

export async function processStates(probe: Place['probe'], pids: readonly string[]) {
  if (pids.length === 0) return [];
  const lines = await probe(`cat ${pids.map((pid) => `/proc/${pid}/stat`).join(' ')} 2>/dev/null; true`);
  return pids.map((pid) => {
    const [, letter = 'Z'] = new RegExp(`^${pid} \\(.*\\) (.)`, 'mu').exec(lines) ?? [];
    return { Z: 'gone', T: 'stopped' }[letter] ?? 'running';
  });
}
