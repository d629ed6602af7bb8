// A local shell stands in for the guest's login shell, and a plain file for the control socket.
import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import * as fs from 'node:fs';
import { dirname, join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { ok } from '../../../../src/core/errors/result.ts';
import { withExecOptions } from '../../../../src/core/guest/exec-options.ts';
import { gitDefaults, launchOfJob, scriptsOfJob } from '../../../../src/core/guest/job.ts';
import { forLoginShell } from '../../../../src/core/guest/login-shell.ts';
import { compactScript } from '../../../../src/core/guest/scripts.ts';
import { safeCommandBytes, userCommand } from '../../../../src/core/guest/ssh.ts';
import { storedPath } from '../../../../src/core/guest/stored-file.ts';
import { enterWorkdir } from '../../../../src/core/guest/workdir.ts';
import { assembleScript } from '../../../../src/host/ssh/exec.ts';
import { createGuest } from '../../../../src/host/ssh/guest.ts';
import { createClock } from '../../../../src/host/system/clock-ids.ts';
import { createPrograms, isInstalled } from '../../../../src/host/system/exec.ts';
import { temporaryDirectory } from '../../../fakes/temporary-directory.ts';
import { firstRows, releaseTest, sampleRows } from '../../../setup/tiers.ts';
import { fixtureTarget, shippedScripts } from '../../guest-scripts/script-fixture.ts';

const { signal } = new AbortController();
const login = { term: '', colorTerm: '', gitConfig: '', gitConfigDigest: '' };
const text = `- '"$(id)" \`id\` \\\\n\\\n\n# é=*\n`;
const has = (program) => isInstalled(process.env, program);

/** `file` is read by an interactive login shell. `hook` runs `$1` before each prompt. */
const shells = [
  { name: 'dash', file: '.profile' },
  { name: 'bash', file: '.bash_profile', hook: "PROMPT_COMMAND='$1; history -w'" },
  { name: 'zsh', file: '.zshrc', hook: 'f() { $1; }; precmd_functions+=(f); set -u' },
  { name: 'fish', file: '.config/fish/config.fish', hook: 'function f --on-event fish_prompt; $1; end' },
].filter(({ name }) => has(name));

function openGuest(name = 'bash') {
  const home = temporaryDirectory('paddock-job-');
  const user = `test${randomBytes(4).toString('hex')}`;
  const store = `/dev/shm/paddock-${user}`;
  onTestFinished(() => fs.rmSync(store, { recursive: true, force: true }));
  const shell = execFileSync('sh', ['-c', `command -v ${name}`], { encoding: 'utf8' }).trim();
  const env = { HOME: home, SHELL: shell, PATH: process.env['PATH'], LANG: 'C.UTF-8', TERM: 'dumb' };
  // Otherwise fish fills this directory in the background.
  fs.mkdirSync(join(home, '.local/share/fish/generated_completions'), { recursive: true });
  const lines: string[] = [];
  const real = createPrograms();
  const local = (request) => {
    const line = request.arguments.at(-1);
    if (request.arguments.includes('-O')) return { ...request, executable: 'true' };
    const socket = /ControlPath="(.*?)"/u.exec(request.arguments.join(' '));
    if (request.arguments.includes('ControlMaster=yes')) fs.writeFileSync(socket[1], '');
    lines.push(line);
    return { ...request, executable: shell, arguments: ['-c', line], cwd: home, env };
  };
  let attach;
  const guest = createGuest({
    programs: {
      run: (request) => real.run(local(request)),
      relay: (request) => real.relay(local(request)),
      attach: (request) => attach(local(request)),
    },
    clock: createClock(),
    keysDirectory: home,
    scriptsDirectory: shippedScripts,
    terminal: { stdin: false, stdout: false },
    socketPrefix: () => join(home, 's'),
  });
  const target = { ...fixtureTarget, user };
  return {
    home,
    store,
    /** The command line of each session. */
    lines,
    write(path, contents) {
      fs.mkdirSync(dirname(join(home, path)), { recursive: true });
      fs.writeFileSync(join(home, path), contents, { mode: 0o755 });
    },
    async exec(command, fields = {}, input = '') {
      let output = '';
      const onOutput = async (chunk) => void (output += chunk.text);
      const request = { command, isJob: true, stdin: Buffer.from(input), signal, onOutput };
      const exit = await guest.capture({ ...target, ...fields }, request);
      return exit.ok ? `${output}[${exit.value}]` : exit.failures;
    },
    /** Types the input into `paddock ssh`, and returns its stderr, then its stdout. The two pipes have no common order. */
    async ssh(command, fields, { input = '', onTerminal = false } = {}) {
      const streams = { stderr: '', stdout: '' };
      attach = async (request) => {
        // Fish cannot read commands from a socket.
        const line = onTerminal
          ? `SHELL=/bin/sh script -qc 'SHELL=${shell} exec ${shell} -c "$LINE"' /dev/null`
          : 'cat | "$SHELL" -c "$LINE"';
        const wrapper = { executable: 'sh', arguments: ['-c', line], env: { ...env, LINE: request.arguments[1] } };
        const onOutput = async (chunk) => void (streams[chunk.from] += chunk.text);
        return real.relay({
          ...request,
          ...wrapper,
          stdin: input,
          keepsStdinOpen: onTerminal,
          timeoutMs: 30_000,
          onOutput,
        });
      };
      const exit = await guest.run({ ...target, ...fields }, command, { terminal: 'auto', signal });
      const output = streams.stderr + streams.stdout;
      expect(exit, output).toEqual(ok(0));
      return output;
    },
  };
}

describe.each(firstRows(1, shells))('under $name', ({ name, file, hook }) => {
  test('the scripts are stored once, and again after their loss, and each command gets its input once', async () => {
    const { exec, lines, store } = openGuest(name);
    const append = (input) => exec(['sh', '-c', 'cat >>log; cat log'], {}, input);
    expect(await append('a')).toBe('a[0]');
    lines.length = 0;
    expect(await append('b')).toBe('ab[0]');
    expect(lines).toEqual([expect.not.stringContaining('paddock_start')]);
    fs.rmSync(store, { recursive: true });
    expect(await append('c')).toBe('abc[0]');
    expect([fs.readdirSync(store).length, fs.statSync(store).mode & 0o777]).toEqual([1, 0o700]);
  });

  test('variables stay text, win over start-up files, and are in no command line or file', async () => {
    const { exec, write, lines, store } = openGuest(name);
    write(file, 'export A=start B=start C=start\n');
    const variables = { A: `secret${text}`, B: null, status: '', UID: '7', PATH: '/none' };
    const output = await exec(['/usr/bin/printenv', 'A', 'B', 'C', 'status', 'UID', 'PATH'], { login, variables });
    expect(output).toBe(`secret${text}\nstart\n\n7\n/none\n[1]`);
    expect([lines.join('').includes('secret'), fs.readdirSync(store)]).toEqual([false, []]);
  });

  test.each([false, true])('the same holds for a shell, on a terminal: %s', async (onTerminal) => {
    const { ssh, write, lines, store, home } = openGuest(name);
    write(name === 'zsh' && !onTerminal ? '.zprofile' : file, 'export SEEN="$B" A=start C=start\n');
    const input = 'printenv A SEEN C EMPTY ENV ZDOTDIR >out; exit 0\n';
    await ssh([], { variables: { A: `secret${text}`, B: 'b', EMPTY: '' } }, { input, onTerminal });
    expect(fs.readFileSync(join(home, 'out'), 'utf8')).toBe(`secret${text}\nb\nstart\n\n`);
    expect([lines.join('').includes('secret'), fs.readdirSync(store)]).toEqual([false, []]);
  });

  if (hook === undefined) return;

  test("a prompt hook runs in the command's directory, and cannot erase the history", async () => {
    const { exec, write, home } = openGuest(name);
    write(file, `${hook.replace('$1', 'export WHERE="$PWD"')}\ncd /\n`);
    write('.bash_history', 'kept\n');
    const { target } = withExecOptions([], { cwd: home });
    expect(await exec(['printenv', 'WHERE'], { login, ...target })).toBe(`${home}\n[0]`);
    expect(fs.readFileSync(join(home, '.bash_history'), 'utf8')).toBe('kept\n');
  });

  if (has('direnv'))
    test("direnv's variables reach a command in their directory", async () => {
      const { exec, write } = openGuest(name);
      const load = name === 'fish' ? 'direnv hook fish | source' : `eval "$(direnv hook ${name})"`;
      write(file, `export PATH='${process.env['PATH']}'\n${load}\n`);
      write('app/.envrc', 'export A=direnv B=direnv\n');
      await exec(['direnv', 'allow', 'app']);
      const { target } = withExecOptions([], { cwd: 'app', env: { B: 'option' } });
      expect(await exec(['printenv', 'A', 'B'], { login, ...target })).toBe('direnv\noption\n[0]');
      expect(await exec(['printenv', 'A'], { login })).toBe('[1]');
      write('app/.envrc', 'export A=edited\n');
      expect(await exec(['printenv', 'A'], { login, ...target })).toMatch(/^.*\.envrc is blocked.*\n\[1\]$/u);
    });
});

describe.each(
  [
    { name: 'tcsh', file: '.login', line: 'setenv A start' },
    { name: 'nu', file: '.config/nushell/config.nu', line: '$env.A = "start"' },
  ].filter(({ name }) => has(name)),
)('under $name, which has another syntax', ({ name, file, line }) => {
  test('a command gets its arguments, input, variables and exit status', async () => {
    const { exec, ssh, write } = openGuest(name);
    write(file, `${line}\n`);
    const command = ['sh', '-c', 'cat; printf "%s|" "$A" "$B" "$0"; exit 3', `${text}!a%s!0'7! `];
    expect(await exec(command, {}, 'in')).toBe(`in||${text}!a%s!0'7! |[3]`);
    expect(await exec(command, { login, variables: { B: text } })).toBe(`start|${text}|${text}!a%s!0'7! |[3]`);
    expect(await ssh(['printenv', 'A'], { login })).toMatch(/start\n$/u);
  });

  test('a command on a terminal prints only its own output', async () => {
    expect(await openGuest(name).ssh(['echo', 'a'], {}, { onTerminal: true })).toBe('a\r\n');
  });
});

test.each(shells.filter(({ name }) => name !== 'fish'))(
  '$name shows a syntax error in a start-up file',
  async (shell) => {
    const { exec, write } = openGuest(shell.name);
    write(shell.file, 'echo noise >&2\nif then fi (\n');
    expect(await exec(['true'], { login })).toMatch(/^[^\n]*(?:syntax|parse) error[^\n]*\n\[0\]$/iu);
  },
);

test('a start-up file that ends the shell stops the command, and the advice skips it', async () => {
  const { exec, write } = openGuest();
  write('.bash_profile', 'case $- in *i*) export A=start; exit ;; esac\n');
  expect(await exec(['echo', 'started'], { login })).toMatch(/^paddock: .* -e PADDOCK_SKIP_STARTUP=1 .*\n\[125\]$/u);
  expect(await exec(['echo', 'started'], { login, variables: { PADDOCK_SKIP_STARTUP: '1' } })).toBe('started\n[0]');
});

test("the shell's own variables stay text", async () => {
  const variables = { RANDOM: 'a b', SECONDS: 'c', LINENO: 'd', OPTIND: 'e' };
  expect(await openGuest().exec(['printenv', ...Object.keys(variables)], { variables })).toBe('a b\nc\nd\ne\n[0]');
});

test('the longest launcher fits in a command line', async () => {
  const guest = '/home/developer/projects/customer/shop';
  const share = { host: guest, guest: '/src', samePath: guest, tag: 'paddock-0123456789ab' };
  const defaults = { ...login, gitConfig: gitDefaults({ name: 'n'.repeat(40), email: 'e'.repeat(40) }) };
  const job = { command: ['true'], token: 'a'.repeat(12), joinsOutput: false, terminal: { rows: 50, columns: 200 } };
  const options = { ...job, login: defaults, variables: {} };
  const scripts = scriptsOfJob(options).map((name) => assembleScript({ scriptsDirectory: shippedScripts }, name));
  const functions = compactScript((await Promise.all(scripts)).join(''));
  const launch = launchOfJob(options, functions, storedPath('developer', `job-${job.token}`));
  const line = forLoginShell(userCommand({ launch, enterDirectory: enterWorkdir(share, guest) }, job.command));
  expect(line.length).toBeLessThan(safeCommandBytes);
});

releaseTest('concurrent first commands all run', async () => {
  const { exec, store } = openGuest();
  const numbers = ['1', '2', '3', '4', '5', '6'];
  expect(await Promise.all(numbers.map((each) => exec(['cat'], {}, each)))).toEqual(numbers.map((n) => `${n}[0]`));
  expect(fs.readdirSync(store)).toHaveLength(1);
});

test.each(['link', ...(process.getuid() === 0 ? ['owner'] : [])])(
  'a foreign directory is not used: %s',
  async (kind) => {
    const { exec, store, home } = openGuest();
    await exec(['true']);
    const [name] = fs.readdirSync(store);
    fs.writeFileSync(join(store, name), 'echo foreign; exit');
    if (kind === 'owner') fs.chownSync(store, 65_534, 65_534);
    else {
      execFileSync('mv', [store, join(home, 'moved')]);
      fs.symlinkSync(join(home, 'moved'), store);
    }
    expect(await exec(['cat'], {}, 'input')).toBe('input[0]');
    expect(await exec(['true'], { variables: { A: 'a' } })).toMatchObject([{ reason: 'session_not_stored' }]);
    expect(fs.readdirSync(store)).toEqual([name]);
  },
);

test('the file of a session that never started is deleted later', async () => {
  const { exec, store } = openGuest();
  const { target } = withExecOptions([], { cwd: 'absent', env: { A: 'a' } });
  expect(await exec(['echo', 'ran'], target)).toMatch(/^[^\n]*absent[^\n]*\n\[125\]$/u);
  fs.utimesSync(join(store, fs.readdirSync(store)[0]), 0, 0);
  await exec(['true'], { variables: { A: 'a' } });
  expect(fs.readdirSync(store)).toEqual([]);
});

test.each(sampleRows(3, [600, 3000, 9000, 131_000]))(
  'a command of %d bytes is a job with a short command line',
  async (bytes) => {
    const { exec, ssh, lines } = openGuest();
    const command = ['sh', '-c', 'grep -c "paddock-jo[b]" /proc/$PPID/cmdline; echo ${#0}', 'x'.repeat(bytes - 100)];
    expect(await exec(command)).toBe(`1\n${bytes - 100}\n[0]`);
    expect(await ssh(command, {})).toBe(`1\n${bytes - 100}\n`);
    expect(Math.max(...lines.map((line) => line.length))).toBeLessThan(safeCommandBytes);
    expect(lines.join('')).not.toContain('xxx');
  },
);

test('a longer command is refused', async () => {
  const { exec, lines } = openGuest();
  expect(await exec(['x'.repeat(131_070)])).toMatchObject([{ reason: 'command_too_long', bytes: 131_072 }]);
  expect(lines).toEqual([]);
});

test('directories and arguments stay text', async () => {
  const { exec, write, home } = openGuest();
  write(`${text}/a=b`, '#!/bin/sh\nprintf "%s|" "$PWD" "$@"');
  for (const cwd of [text, `~/${text}`, join(home, text)]) {
    const { argv, target } = withExecOptions(['./a=b', text], { cwd, env: { A: 'a' } });
    expect(await exec(argv, target)).toBe(`${join(home, text)}|${text}|[0]`);
  }
});
