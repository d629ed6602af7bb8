import { spawn } from 'node:child_process';
import { setTimeout as sleep } from 'node:timers/promises';
import { program } from './checkout.ts';
import type { Lab } from './open-lab.ts';

/** A shell command running in a pseudo-terminal. */
export interface Terminal {
  /** The terminal output so far. */
  readonly screen: () => string;
  readonly type: (keys: string) => void;
  /** Waits for matching output. Fails with the whole screen after `limitMs`, which defaults to 60 s. */
  readonly shows: (what: RegExp, limitMs?: number) => Promise<void>;
  /** Hangs up the terminal, like closing its window. */
  readonly close: () => void;
  /** The exit status, or null after a hangup. */
  readonly ended: Promise<number | null>;
}

/** Runs a shell command in a terminal, where `paddock` runs the built CLI on this lab. */
export function inTerminal(lab: Lab, line: string, enter: readonly string[] = []): Terminal {
  const shell = `paddock() { '${process.execPath}' '${program}' "$@"; }; ${line}`;
  const env = { ...lab.env, TERM: 'xterm', SHELL: '/bin/bash' };
  return openTerminal(shell, { enter, cwd: lab.folder, env });
}

/** Pastes the first `next:` command of the output into a shell, and requires exit status 0. */
export async function pasteNext(lab: Lab, output: string) {
  const [, command] = /^ *next: (.+)$/mu.exec(output) ?? [];
  if (command === undefined) throw new Error(`no command was suggested:\n${output}`);
  const shell = inTerminal(lab, command, lab.enterNetwork);
  if ((await shell.ended) !== 0) throw new Error(`${command} failed:\n${shell.screen()}`);
}

/** `enter` is a command prefix. */
export function openTerminal(line: string, { enter, cwd, env }): Terminal {
  const [first, ...rest] = [...enter, 'script', '-qefc', line, '/dev/null'];
  const child = spawn(first, rest, { cwd, env, stdio: 'pipe' });
  let screen = '';
  child.stdout.setEncoding('utf8').on('data', (text: string) => (screen += text));
  child.stderr.setEncoding('utf8').on('data', (text: string) => (screen += text));
  child.stdin.on('error', () => undefined);
  const ended = new Promise<number | null>((resolve) => {
    child.once('close', resolve);
  });
  return {
    screen: () => screen,
    type(keys) {
      child.stdin.write(keys);
    },
    async shows(what, limitMs = 60_000) {
      const end = performance.now() + limitMs;
      while (!what.test(screen)) {
        if (performance.now() > end) throw new Error(`the terminal never showed ${what}:\n${screen}`);
        await sleep(50);
      }
    },
    close: () => {
      child.kill('SIGKILL');
    },
    ended,
  };
}
