import { expect, test } from 'vitest';
import { commands } from '../../../src/cli/command-table.ts';
import { parseCommandLine } from '../../../src/cli/parse.ts';
import { createTestDirectory, runInProcess } from './run-in-process.ts';

const parse = (line) => parseCommandLine(line.split(' '), commands);

const hostCommands = commands.filter(
  ({ takesGuestCommand, passesArguments }) => !takesGuestCommand && !passesArguments,
);

test.each(hostCommands)('$name accepts --yes and -y', ({ name, arguments: args }) => {
  const line = [name, ...args.filter(({ required }) => required).map(() => 'x')].join(' ');
  for (const flag of ['--yes', '-y'])
    expect(parse(`${line} ${flag}`)).toMatchObject({ command: { name }, input: { options: { yes: true } } });
});

test.each(['exec', 'ssh'])('%s leaves --yes and aliases to the guest command', (name) => {
  expect(parse(`${name} meta apt-get -y --yes`).input.arguments).toEqual(['meta', 'apt-get', '-y', '--yes']);
  expect(parse(`${name} disk rm x`).input.arguments).toEqual(['disk', 'rm', 'x']);
  expect(parse(`${name} meta --yes`).kind).toBe('invalid');
});

test.each(['ansible', 'ansible-playbook'])('every argument after %s belongs to Ansible', (name) => {
  const args = '-v --help --json --lab other -y help -- rm';
  expect(parse(`--lab trial ${name} ${args}`)).toMatchObject({
    global: { lab: 'trial', format: 'text', verbose: false },
    input: { arguments: args.split(' ') },
  });
});

test.each(['provision --step site --tags web', 'up --check', '-e a=1 ansible-playbook site.yml'])(
  '%s gets a hint',
  (line) => {
    expect(parse(line).failures).toMatchObject([{ problem: expect.stringContaining('paddock ansible-playbook') }]);
  },
);

test('every subcommand named rm or delete has the other name too', () => {
  const named = commands.filter(({ name }) => / (?:rm|delete)/.test(name));
  expect(named.length).toBeGreaterThan(3);
  for (const { name } of named) {
    const other = name.replace(/rm|delete/, (word) => (word === 'rm' ? 'delete' : 'rm'));
    expect(parse(`help ${other}`)).toEqual(parse(`help ${name}`));
    expect(parse(`help ${name}`).text.replaceAll('\n', ' ')).toContain(other);
  }
});

test.each([
  ['image delete u22 u24 --force', 'image rm u22 u24 --force'],
  ['--lab disk snapshot --lab rm rm rm', '--lab rm snapshot delete rm'],
  ['disk rm meta /data -y', 'disk delete meta /data --yes'],
  ['disk rm-snapshot meta /data old', 'disk delete-snapshot meta /data old'],
  ['logs -n 5 meta', 'logs --lines 5 meta'],
  ['ssh-config install', 'ssh-config --install'],
  ['ssh-config --config install remove', 'ssh-config --remove --config install'],
  ['ssh-config uninstall', 'ssh-config --remove'],
  ['hosts --user me --dry-run --install -f a.yml', 'hosts install --user me --dry-run -f a.yml'],
  ['hosts --remove -y', 'hosts uninstall --yes'],
  ['hosts --uninstall', 'hosts uninstall'],
])('%s is %s', (typed, canonical) => {
  expect(parse(typed).kind).toBe('run');
  expect(parse(typed)).toEqual(parse(canonical));
});

test.each([
  ['snapshot save rm', ['rm']],
  ['image rm delete', ['delete']],
  ['stop disk rm', ['disk', 'rm']],
])('%s keeps its operands', (line, operands) => {
  expect(parse(line).input.arguments).toEqual(operands);
});

test.each(['rm', 'delete'])('%s alone deletes nothing', (word) => {
  expect(parse(word)).toMatchObject({ failures: [{ reason: 'unknown_command' }] });
});

test.each(['heal', 'partition a', 'delay a 1ms'])(
  'network %s does not suggest creating a mistyped lab',
  async (args) => {
    const run = async (line) => {
      const argv = [...line.split(' '), '--json'];
      const { exit, stdout } = await runInProcess(argv, createTestDirectory(), { env: { PADDOCK_HOME: undefined } });
      return { exit, ...JSON.parse(stdout) };
    };
    const { next } = await run('status --lab nope');
    expect(await run(`network ${args} --lab nope`)).toMatchObject({ exit: 4, reason: 'no_deployment', next });
    expect(await run(`network ${args}`)).toMatchObject({ exit: 2, reason: 'lab_not_selected' });
  },
);

test('a misspelled subcommand suggests only the nearest', () => {
  expect(parse('snapshot restor').failures).toMatchObject([{ suggested: ['paddock snapshot restore'] }]);
  expect(parse('snapshot xyzzy').failures[0].suggested.length).toBeGreaterThan(1);
});
