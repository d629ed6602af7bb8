// Commands that must behave in a node as they do on the host.
import { type Launch, waiting } from './session.ts';

export interface Case extends Launch {
  readonly name: string;
  readonly on: readonly ('pipes' | 'terminal')[];
  /** What the user does while the line runs. */
  readonly act?: (session) => Promise<unknown>;
  /** A part of the host's result, which proves that the case does what its name says. */
  readonly has: string;
  /** Compares only the matches, where the shell's own output is mixed in. */
  readonly only?: RegExp;
  /** Also runs through `paddock ssh --`. */
  readonly ssh?: true;
  /** The result of a difference by design. `when` limits it to `ssh`, or to a command without its own terminal. */
  readonly differs?: { readonly because: string; readonly result: string; readonly when?: 'no terminal' | 'ssh' };
}

const both = ['pipes', 'terminal'] as const;
const pipes = ['pipes'] as const;
const terminal = ['terminal'] as const;

const [controlC, controlD, controlZ, controlBackslash] = ['\u0003', '\u0004', '\u001a', '\u001c'];
const status = /\[status \d+\]/gu;
const sleeping = 'ulimit -c 0; echo ready $$; exec sleep 1000';
const trapping = (name) => `trap 'echo got ${name}; exit 7' ${name}; ${waiting}`;
/** The inner shell is a child in the same process group. */
const withChild = (name) =>
  `trap : ${name}; bash -c 'trap "echo child got ${name}; exit" ${name}; echo ready $$ $PPID
   while :; do sleep 0.2; done 2>/dev/null'; echo parent ends; exit 8`;
const echoing = 'echo ready $$; read -r line; echo "read <$line>"';
const needsTerminal = (result) =>
  ({ because: 'only vm_login_shell gives exec a terminal', result, when: 'no terminal' }) as const;

const sending = (name) => async (session) => {
  await session.ready();
  session.signal(`SIG${name}`);
};
const typing = (keys) => async (session) => {
  await session.ready();
  session.type(keys);
};

async function suspend(session) {
  session.type(controlZ);
  await session.prompt();
  await session.reaches('stopped');
}

/** Types at the shell's prompt, key by key. A key that a job has taken is never echoed. */
async function typeAtPrompt(session) {
  for (const key of 'echo typed-$((6*7))') {
    const { length } = session.output();
    session.type(key);
    await session.sees(`the echo of ${key}`, () => session.output().length > length);
  }
  await session.enter('');
}

const signalCases = Object.entries({ HUP: 129, INT: 130, QUIT: 131, TERM: 143 }).flatMap(([name, exit]): Case[] => [
  { name: `${name} ends a command`, on: both, script: sleeping, act: sending(name), only: status, has: `${exit}` },
  {
    name: `${name} runs a trap`,
    on: both,
    script: trapping(name),
    act: sending(name),
    has: `got ${name}\n[status 7]`,
    ...(name === 'TERM' && { ssh: true }),
  },
  {
    name: `${name} reaches a child`,
    on: pipes,
    script: withChild(name),
    act: sending(name),
    has: `child got ${name}\nparent ends\n[status 8]`,
  },
]);

export const cases: readonly Case[] = [
  { name: 'exit status 0', on: both, line: '$run true', has: '[status 0]' },
  {
    name: 'its parent does not match its arguments, as pgrep -f would see',
    on: both,
    script: 'grep -c "$0" /proc/$PPID/cmdline',
    line: '$run bash -c "$script" pattern-$((6 * 7))',
    has: '0\n[status 1]',
  },
  { name: 'exit status 42', on: both, script: 'exit 42', has: '[status 42]', ssh: true },
  { name: 'exit status 130 without a signal', on: terminal, script: 'exit 130', has: '[status 130]' },
  { name: 'exit status 148 without a stop', on: terminal, script: 'exit 148', has: '[status 148]' },
  { name: 'exit status 255', on: both, script: 'echo own; exit 255', has: 'own\n[status 255]' },
  {
    name: 'a missing program',
    on: both,
    line: '$run no-such-program',
    only: /no-such-program: command not found|\[status \d+\]/gu,
    has: 'not found\n[status 127]',
  },
  {
    name: 'a file that is not executable',
    on: both,
    line: '$run /etc/passwd',
    only: /\/etc\/passwd: Permission denied|\[status \d+\]/gu,
    has: 'denied\n[status 126]',
  },
  { name: 'death by KILL', on: both, script: 'kill -KILL $$', only: status, has: '137', ssh: true },
  { name: 'death by SEGV', on: pipes, script: 'ulimit -c 0; kill -SEGV $$', has: '[status 139]' },
  {
    name: "the shell's report of a signal",
    on: terminal,
    script: 'kill -KILL $$',
    has: 'Killed',
    differs: { because: 'Paddock exits with 128 + N instead of dying of the signal', result: '[status 137]' },
  },
  {
    name: 'a signal to its own process group',
    on: pipes,
    script: 'trap "echo got" TERM; kill 0; echo on',
    has: 'got\non',
  },
  {
    name: 'awkward arguments',
    on: both,
    line: `$run printf '<%s>\\n' '' ' a  b ' '$HOME' '*' "it's" '"' '\\' 'a\\\\b' '$(id)' ';' '~' '{a,b}' -- -n $'x\\ny' 'ü日本' '#' '!'`,
    has: "<>\n< a  b >\n<$HOME>\n<*>\n<it's>",
    ssh: true,
  },
  { name: 'separate streams', on: pipes, script: 'echo out; echo err >&2', has: 'out\nstderr: err', ssh: true },
  { name: 'output without a final newline', on: both, line: '$run printf abc', has: 'abc\n[status 0]' },
  {
    name: 'the order of 2>&1',
    on: both,
    script: 'for i in {1..40}; do echo out $i; echo err $i >&2; done',
    line: '$run bash -c "$script" 2>&1 | cat',
    has: 'err 39\nout 40\nerr 40',
  },
  {
    name: 'the order of both streams on the screen',
    on: terminal,
    script: 'for i in {1..40}; do echo out $i; echo err $i >&2; done',
    has: 'err 39\nout 40\nerr 40',
  },
  {
    name: 'redirected stderr',
    on: terminal,
    script: 'echo out; echo err >&2',
    line: '$run bash -c "$script" 2>errors; od -c errors',
    has: 'out\n0000000   e   r   r  \\n',
    ssh: true,
    differs: {
      because: 'ssh keeps its terminal if only stderr is redirected',
      result: 'out\nerr\n0000000\n[status 0]',
      when: 'ssh',
    },
  },
  {
    name: 'the middle of a pipeline',
    on: both,
    line: `printf 'b\\na\\n' | $run sort | $run tr a-z A-Z | cat -A`,
    has: 'A$\nB$',
    ssh: true,
  },
  {
    name: '| head',
    on: both,
    script: 'echo ready $$; exec yes',
    line: '$run bash -c "$script" | head -n 2; echo "${PIPESTATUS[*]}"',
    act: (session) => session.ready(),
    has: 'y\n141 0',
    ssh: true,
  },
  {
    name: 'binary data in both directions',
    on: both,
    line: 'head -c 1000000 "$BASH" >data; $run cat <data | cmp - data && echo same',
    has: 'same',
    ssh: true,
  },
  { name: 'empty input', on: both, line: '$run wc -c </dev/null', has: '0\n[status 0]' },
  { name: 'input that the command never reads', on: pipes, line: 'yes | $run echo done', has: 'done\n[status 0]' },
  {
    name: 'input that is meant for the next command',
    on: pipes,
    line: `printf 'a\\nb\\n' | while read -r word; do $run echo $word; done`,
    has: 'a\nb',
    differs: { because: 'Paddock reads the input even if the command does not', result: 'a\n[status 0]' },
  },
  ...signalCases,
  {
    name: 'a slow trap finishes',
    on: pipes,
    script: `trap 'sleep 3; echo cleaned; exit 9' TERM; ${waiting}`,
    act: sending('TERM'),
    has: 'cleaned\n[status 9]',
  },
  { name: 'Ctrl-C', on: terminal, script: sleeping, act: typing(controlC), has: '^C\n[status 130]', ssh: true },
  {
    name: 'Ctrl-C ends the script around a command that handles it',
    on: terminal,
    script: `trap 'exit 0' INT; ${waiting}`,
    line: `dash -c '$run bash -c "$script"; echo next step'`,
    act: typing(controlC),
    only: /next step$|\[status \d+\]/gmu,
    has: '[status 130]',
    ssh: true,
  },
  {
    name: 'nohup outlasts HUP',
    on: pipes,
    script: `trap 'echo got INT; exit 7' INT; ${waiting}`,
    line: 'nohup $run bash -c "$script"',
    async act(session) {
      await sending('HUP')(session);
      session.signal('SIGINT');
    },
    has: 'got INT\n[status 7]',
  },
  {
    name: 'the lines of another job',
    on: terminal,
    script: waiting,
    async act(session) {
      await session.ready();
      session.print('other job\n');
      await session.shows('other job');
      session.type(controlC);
    },
    only: /other job.*/gu,
    has: 'other job',
    ssh: true,
  },
  {
    name: 'Ctrl-C reaches a child',
    on: terminal,
    script: withChild('INT'),
    act: typing(controlC),
    has: '^Cchild got INT\nparent ends\n[status 8]',
    ssh: true,
  },
  {
    name: 'a command continues after Ctrl-C',
    on: terminal,
    script: `trap 'echo got INT' INT; ${waiting}`,
    async act(session) {
      await typing(controlC)(session);
      await session.shows('got INT');
      await session.release();
    },
    has: 'got INT\nreleased\n[status 3]',
  },
  {
    name: 'Ctrl-C ends a pipeline',
    on: terminal,
    script: sleeping,
    line: '$run bash -c "$script" | cat',
    act: typing(controlC),
    has: '^C\n[status 130]',
  },
  {
    name: "Ctrl-C ends the shell's loop",
    on: terminal,
    script: sleeping,
    line: 'for i in 1 2; do [ $i = 2 ] && echo again || $run bash -c "$script"; done',
    act: typing(controlC),
    has: '^C\n[status 130]',
  },
  {
    name: 'Ctrl-\\',
    on: terminal,
    script: trapping('QUIT'),
    act: typing(controlBackslash),
    has: '^\\got QUIT\n[status 7]',
    ssh: true,
  },
  {
    name: 'Ctrl-Z and fg',
    on: terminal,
    script: echoing,
    async act(session) {
      await session.ready();
      await suspend(session);
      await typeAtPrompt(session);
      await session.foreground();
      await session.reaches('running');
      session.type('later\r');
    },
    has: 'later\nread <later>\n[status 0]',
    ssh: true,
  },
  {
    name: 'Ctrl-Z twice, and Ctrl-C',
    on: terminal,
    script: sleeping,
    async act(session) {
      await session.ready();
      for (let count = 0; count < 2; count += 1) {
        await suspend(session);
        await session.foreground();
        await session.reaches('running');
      }
      session.type(controlC);
    },
    has: '^C\n[status 130]',
  },
  {
    name: 'Ctrl-Z and bg',
    on: terminal,
    script: waiting,
    async act(session) {
      await session.ready();
      await suspend(session);
      await session.enter('bg');
      await session.reaches('running');
      await typeAtPrompt(session);
      session.type('wait %1\r');
      await session.shows('wait %1');
      await session.release();
    },
    only: /Stopped|typed-42|released.*|\[status \d+\]/gu,
    has: 'typed-42\n[status 0]\nreleased\n[status 3]',
    ssh: true,
  },
  {
    name: 'Ctrl-Z and kill',
    on: terminal,
    script: sleeping,
    async act(session) {
      await session.ready();
      await suspend(session);
      await session.enter('kill %1');
      await session.reaches('gone');
      session.type('echo typed-$((6*7))\r');
    },
    only: /typed-42|\[status \d+\]/gu,
    has: '[status 148]\n[status 0]\ntyped-42',
  },
  {
    name: 'Ctrl-Z runs a trap',
    on: terminal,
    script: `trap 'echo got TSTP; exit 7' TSTP; echo ready $$; while :; do read -r -t 0.2; done`,
    act: typing(controlZ),
    only: /got TSTP|\[status \d+\]/gu,
    has: 'got TSTP\n[status 7]',
    differs: needsTerminal('[status 148]'),
  },
  {
    name: '& while the user types',
    on: terminal,
    script: waiting,
    line: '$run bash -c "$script" &',
    async act(session) {
      await session.prompt();
      await session.ready();
      await typeAtPrompt(session);
      session.type('wait %1\r');
      await session.shows('wait %1');
      await session.release();
    },
    only: /Stopped|typed-42|released.*|\[status \d+\]/gu,
    has: 'typed-42\n[status 0]\nreleased\n[status 3]',
    ssh: true,
  },
  {
    name: '& and fg give a reader only the later keys',
    on: terminal,
    script: echoing,
    line: '$run bash -c "$script" &',
    async act(session) {
      await session.prompt();
      await session.ready();
      await typeAtPrompt(session);
      await session.foreground();
      session.type('later\r');
    },
    only: /typed-42|read <\w*>/gu,
    has: 'typed-42\nread <later>',
  },
  {
    name: 'a typed line, with a correction',
    on: terminal,
    script: echoing,
    act: typing('hellx\u007fo\r'),
    has: 'read <hello>',
    ssh: true,
  },
  { name: 'a typed ~.', on: terminal, script: echoing, act: typing('~.\r'), has: 'read <~.>' },
  {
    name: 'Ctrl-D ends the input',
    on: terminal,
    script: 'echo ready $$; wc -l',
    act: typing(`a\rb\r${controlD}`),
    has: 'a\nb\n2\n[status 0]',
    ssh: true,
  },
  {
    name: 'a password is not echoed',
    on: terminal,
    script: 'stty -echo 2>/dev/null; echo ready $$; read -r line; stty echo 2>/dev/null; echo "${#line} keys"',
    act: typing('secret\r'),
    has: 'ready\n6 keys',
    differs: needsTerminal('ready\nsecret\n6 keys\n[status 0]'),
  },
  {
    name: 'a closed window',
    on: terminal,
    script: waiting,
    async act(session) {
      await session.ready();
      session.hangUp();
      await session.reaches('gone');
      return 'gone';
    },
    has: 'gone',
    ssh: true,
  },
  {
    name: 'isatty',
    on: terminal,
    script: 'for fd in 0 1 2; do [ -t $fd ] && echo $fd is a terminal; done; true',
    has: '0 is a terminal\n1 is a terminal\n2 is a terminal',
    differs: needsTerminal('[status 0]'),
    ssh: true,
  },
  { name: 'isatty with pipes', on: pipes, script: '[ -t 0 ] || [ -t 1 ] || [ -t 2 ]', has: '[status 1]', ssh: true },
  {
    name: 'isatty with redirected input',
    on: terminal,
    line: '$run test -t 1 </dev/null',
    has: '[status 0]',
    differs: { because: 'a command gets a terminal only if all three streams are terminals', result: '[status 1]' },
  },
  {
    name: 'colors that depend on a terminal',
    on: terminal,
    script: `[ -t 1 ] && printf '\\033[31mred\\033[0m\\n' || echo red`,
    has: '\u001b[31mred',
    differs: needsTerminal('red\n[status 0]'),
  },
  { name: 'explicit colors', on: both, line: `$run printf '\\033[31mred\\033[0m\\n'`, has: '\u001b[31mred\u001b[0m' },
  {
    name: 'the size of the window',
    on: terminal,
    script: 'stty size 2>/dev/null || echo none',
    has: '30 200',
    differs: needsTerminal('none\n[status 0]'),
    ssh: true,
  },
  {
    name: 'a resized window',
    on: terminal,
    script: `[ -t 0 ] || { echo ready $$; exit; }; trap 'stty size; exit' WINCH; ${waiting}`,
    async act(session) {
      await session.ready();
      session.resize(150);
    },
    only: /30 \d+|\[status \d+\](?![^]*status)/gu,
    has: '30 150',
    differs: needsTerminal('[status 0]'),
    ssh: true,
  },
  {
    name: 'a window that is resized during Ctrl-Z',
    on: terminal,
    script: `echo ready $$; read -r _; [ -t 0 ] || exit 0; until [ "$(stty size)" != '30 200' ]; do sleep 0.1; done; stty size`,
    async act(session) {
      await session.ready();
      await suspend(session);
      await session.enter('stty cols 150');
      await session.foreground();
      await session.reaches('running');
      session.type('\r');
    },
    only: /30 \d+|Stopped/gu,
    has: '30 150',
    differs: needsTerminal('Stopped'),
  },
];
