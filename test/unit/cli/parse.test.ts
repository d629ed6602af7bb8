import { describe, expect, it } from 'vitest';
import { parseCommandLine } from '../../../src/cli/parse.ts';

function command(name, over = {}) {
  return {
    name,
    summary: `does ${name}`,
    arguments: [],
    options: [],
    examples: [],
    run: () => Promise.resolve({ kind: 'passed_through', exit: 0 }),
    ...over,
  };
}

const table = [
  command('up', {
    arguments: [{ name: 'node', required: false, variadic: true, description: 'nodes' }],
    options: [
      { flags: '-f, --file <path>', description: 'manifest' },
      { flags: '--no-wait', description: 'do not wait' },
    ],
    examples: ['paddock up node-1'],
  }),
  command('exec', {
    takesGuestCommand: true,
    arguments: [
      { name: 'node', required: true, variadic: false, description: 'node' },
      { name: 'command', required: true, variadic: true, description: 'words' },
    ],
  }),
  command('image list'),
  command('image build', { arguments: [{ name: 'recipe', required: true, variadic: false, description: 'recipe' }] }),
  command('resize'),
];

function parsed(...argv) {
  const line = parseCommandLine(argv, table);
  if (line.kind !== 'run') throw new Error(`not run: ${JSON.stringify(line)}`);
  return { name: line.command.name, ...line.input, global: line.global };
}

function problem(...argv) {
  const line = parseCommandLine(argv, table);
  return line.kind === 'invalid' ? JSON.stringify(line.failures) : line.kind;
}

describe('parseCommandLine', () => {
  it.each([
    [['--json', 'up'], 'json'],
    [['up', '--json'], 'json'],
    [['up', 'a', '--yaml'], 'yaml'],
    [['up'], 'text'],
  ])('parses global options in any position: %j', (argv, format) => {
    expect(parsed(...argv).global.format).toBe(format);
  });

  it('preserves arguments after --', () => {
    const { arguments: words, global } = parsed('exec', 'n', '--', 'ls', '-l', '--json', '', '$HOME');
    expect(words).toEqual(['n', 'ls', '-l', '--json', '', '$HOME']);
    expect(global.format).toBe('text');
  });

  it.each([
    ['exec n echo --json', 'n echo --json'],
    ['exec n ls --help', 'n ls --help'],
    ['exec n uname -a', 'n uname -a'],
    ['-v --home up exec n sh -c x --home y', 'n sh -c x --home y'],
    ['exec n git log -- file', 'n git log -- file'],
    ['exec n -- git log -- file', 'n git log -- file'],
    ['exec -- n uname -a', 'n uname -a'],
  ])('preserves the arguments of a guest command: %s', (typed, words) => {
    const line = parsed(...typed.split(' '));
    expect(line.arguments).toEqual(words.split(' '));
    expect(line.global.format).toBe('text');
  });

  it.each([
    [['--json', 'exec', 'n', 'ls', '-l']],
    [['exec', '--json', 'n', 'ls', '-l']],
    [['exec', 'n', '--json', 'ls', '-l']],
  ])('parses Paddock options before the guest command: %j', (argv) => {
    expect(parsed(...argv)).toMatchObject({ arguments: ['n', 'ls', '-l'], global: { format: 'json' } });
  });

  it.each([
    [['help', 'nope'], '"name":"nope","suggested":[]'],
    [['help', 'halt'], '"name":"halt","suggested":["paddock stop"]'],
    [['help', 'ressize'], '"name":"ressize","suggested":["paddock resize"]'],
  ])('rejects help for an unknown command: %j', (argv, words) => {
    expect(problem(...argv)).toContain(words);
  });

  it.each([
    [['up', '--nope'], 'unknown option'],
    [['up', '-f'], 'argument missing'],
    [['up', '--json', '--yaml'], 'cannot be used with'],
    [['exec', 'n'], 'missing required argument'],
    [['exec', '--', 'hostname'], 'Usage: exec <node> -- <command...>'],
    [['image', 'list', 'x'], 'too many arguments'],
    [['image'], 'a command is missing'],
    [['image', 'pull'], 'image build'],
    [['--home'], 'argument missing'],
  ])('%j is a usage error', (argv, words) => {
    expect(problem(...argv)).toContain(words);
    expect(problem(...argv)).toMatch(/usage_error|unknown_command/);
  });

  it.each([
    [['-h'], 'Commands:'],
    [['help'], 'Commands:'],
    [[], 'Everyday commands:'],
    [['up', '--help'], 'paddock up node-1'],
    [['help', 'up'], 'paddock up node-1'],
  ])('%j shows help', (argv, words) => {
    const line = parseCommandLine(argv, table);
    expect(line.kind === 'help' && line.text).toContain(words);
  });

  it('recognizes --version among other options', () => {
    expect(parseCommandLine(['--json', '--version'], table)).toEqual({ kind: 'version' });
  });
});
