// What Paddock promises for a command in a node where the host has no equivalent. It depends on the SSH server.
import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import type { Lab } from '../open-lab.ts';
import { inNode, onTerminal, type Place, waiting, withPipes } from './session.ts';

const controlC = '\u0003';

/** Reports each signal, and continues. */
export const stubborn = `for name in INT TERM HUP; do trap "echo got $name" $name; done; ${waiting}`;

/** Ends a command that ignores Ctrl-C, and returns the screen. */
async function interruptTwice(place: Place) {
  const session = await onTerminal(place, { script: stubborn });
  await session.ready();
  session.type(controlC);
  await session.shows('got INT');
  expect(await session.states()).toEqual(['running']);
  session.type(controlC);
  const screen = await session.result();
  await session.reaches('gone');
  return screen;
}

/** Ends a command that ignores the signal, which must first get its ten seconds. */
export async function outlastGrace(place: Place, name: 'TERM' | 'HUP') {
  const session = withPipes(place, { script: stubborn });
  await session.ready();
  const startMs = performance.now();
  session.signal(`SIG${name}`);
  const result = await session.result();
  expect(performance.now() - startMs).toBeGreaterThan(9500);
  expect(result).toContain(`got ${name}`);
  await session.reaches('gone');
  return result;
}

export function checkGuarantees(lab: () => Lab, isLogin: boolean) {
  const exec = () => inNode(lab());

  test.each(['exec', 'ssh'])('a second Ctrl-C ends a command of %s that ignores signals', async (command) => {
    expect(await interruptTwice(inNode(lab(), `paddock ${command} --`))).toMatch(/\[status 137\]$/u);
  });

  test.each(['TERM', 'HUP'])('a command that ignores %s ends ten seconds later', async (name) => {
    expect(await outlastGrace(exec(), name)).toMatch(/\[status 137\]$/u);
  });

  test('a program on PATH runs even if BusyBox has an applet of its name', async () => {
    const path = '/usr/local/bin/factor';
    await lab().guest('meta', `mkdir -p /usr/local/bin; printf '#!/bin/sh\\necho own\\n' >${path}; chmod 755 ${path}`, {
      sudo: true,
    });
    expect(await withPipes(exec(), { line: '$run factor 6' }).result()).toBe('own\n[status 0]');
  });

  test('a second Ctrl-C spares a busy program to which the user has typed', async () => {
    const script = `read -r; ${stubborn}`;
    const session = await onTerminal(inNode(lab(), isLogin ? 'paddock exec --' : 'paddock ssh --'), {
      script: `echo prompt; ${script}`,
    });
    await session.sees('the prompt', () => /^prompt$/mu.test(session.output()));
    session.type('work\r');
    await session.ready();
    for (const count of [1, 2]) {
      session.type(controlC);
      await session.sees('the trap', () => session.output().split('got INT').length > count);
    }
    await lab().guest('meta', 'sleep 2');
    await session.release();
    expect(await session.result()).toMatch(/\[status 3\]$/u);
  });

  test("a second Ctrl-C spares a shell's prompt on its own terminal", async () => {
    const line = `$run env 'PS1=inner> ' bash --norc +o history -i`;
    const session = await onTerminal(inNode(lab(), isLogin ? 'paddock exec --' : 'paddock ssh --'), { line });
    const prompts = (count) =>
      session.sees(`${count} prompts`, () => (session.output().match(/^inner> /gmu) ?? []).length >= count);
    for (let count = 1; count <= 3; count += 1) {
      await prompts(count);
      session.type(controlC);
    }
    await prompts(4);
    // A mistaken kill needs a session of its own, which this one follows.
    await lab().guest('meta', 'sleep 2');
    session.type('exit 5\r');
    expect(await session.result()).toMatch(/\[status 5\]$/u);
  });

  test.each(['INT', 'TERM'])('a command under sudo gets %s', async (name) => {
    const script = `trap 'echo got ${name} as $UID; exit 7' ${name}; ${waiting}`;
    const session = withPipes(inNode(lab(), 'paddock exec -- sudo'), { script });
    await session.ready();
    session.signal(`SIG${name}`);
    expect(await session.result()).toBe(`ready\ngot ${name} as 0\n[status 7]`);
  });

  test('a second Ctrl-C ends a command under sudo', async () => {
    expect(await interruptTwice(inNode(lab(), 'paddock exec -- sudo'))).toMatch(/\[status 137\]$/u);
  });

  test.each([
    ["trap '' HUP;", 'pipes'],
    ["trap '' HUP;", 'terminal'],
    ['', 'pipes'],
    ['', 'terminal'],
  ])('a daemon outlives its command: "%s", %s', async (prefix, on) => {
    const script = `${prefix} sleep 1000 </dev/null >/dev/null 2>&1 & echo ready $!`;
    const session = await (on === 'pipes' ? withPipes : onTerminal)(exec(), { script });
    await session.ready();
    expect(await session.result()).toBe('ready\n[status 0]');
    expect(await session.states()).toEqual(['running']);
  });

  test(`status 127 ${isLogin ? 'adds no hint' : 'adds a hint, but only on a terminal'}`, async () => {
    const launch = { line: '$run no-such-program' };
    const screen = await (await onTerminal(exec(), launch)).result();
    expect(screen.includes('vm_login_shell'), screen).toBe(!isLogin);
    expect(await withPipes(exec(), launch).result()).toMatch(
      /^stderr: no-such-program: command not found\n.*vm_packages.*\n\[status 127\]$/u,
    );
    expect(await (await onTerminal(exec(), { line: '$run false' })).result()).toBe('[status 1]');
  });

  test.each(['exec', 'ssh', 'shell'])(`%s ${isLogin ? 'gets' : 'lacks'} the terminal's variables`, async (kind) => {
    const env = { TERM: 'xterm-unheard-of', COLORTERM: 'truecolor', LANG: 'xx_XX.UTF-8' };
    const [term, color, lang] = (await printed(lab(), kind, '$TERM,$COLORTERM,$LANG', env)).split(',');
    if (isLogin) expect([term, color, lang]).toEqual(['xterm-256color', 'truecolor', 'C.UTF-8']);
    else expect(color).toBe('');
  });
}

/** Needs Git and terminfo in the guest, and `vm_login_shell`. */
export function checkDefaults(lab: () => Lab) {
  const identity = (kind) => printed(lab(), kind, '$(git config user.name),$(git config user.email)');

  test.each(['exec', 'ssh', 'shell'])("%s has the user's Git identity, unless the guest has its own", async (kind) => {
    const file = join(lab().folder, '.gitconfig');
    writeFileSync(file, `[user]\nname = "Zoë \\"Z\\" O'Neil $HOME"\nemail = zoe@example.org\n`);
    onTestFinished(async () => {
      rmSync(file);
      await lab().guest('meta', 'rm -f ~/.gitconfig');
    });
    expect(await identity(kind)).toBe(`Zoë "Z" O'Neil $HOME,zoe@example.org`);
    await lab().guest('meta', 'git config --global user.email work@example.org');
    expect(await identity(kind)).toBe(`Zoë "Z" O'Neil $HOME,work@example.org`);
  });

  test.each(['exec', 'ssh', 'shell'])('%s keeps a known TERM, and has a working locale', async (kind) => {
    const text = '$TERM,$(tput colors),$(locale charmap 2>&1)';
    expect(await printed(lab(), kind, text, { TERM: 'tmux-256color' })).toBe('tmux-256color,256,UTF-8');
    expect(await printed(lab(), kind, text, { TERM: 'xterm-unheard-of' })).toBe('xterm-256color,256,UTF-8');
  });
}

/** Expands the text on a terminal: in a command of `exec` or `ssh`, or at the prompt of the `shell` of `paddock ssh`. */
async function printed(lab: Lab, kind: string, text: string, env = {}) {
  const script = `printf '%s<%s>\\n' value "${text}"`;
  const launch = kind === 'shell' ? { line: 'paddock ssh', env } : { script, env };
  const session = await onTerminal(inNode(lab, `paddock ${kind} --`), launch);
  if (kind === 'shell') {
    await session.shows('$ ');
    session.type(`${script}; exit\r`);
  }
  const screen = await session.result();
  expect(screen).toMatch(/value<.*>/u);
  return /value<(.*)>/u.exec(screen)[1];
}
