import { existsSync, mkdirSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, describe, expect, it } from 'vitest';
import { parse } from 'yaml';
import { commands } from '../../../src/cli/command-table.ts';
import { createTestDirectory, runInProcess } from './run-in-process.ts';

let home;

beforeEach(() => {
  home = createTestDirectory();
});

const lab = `all:
  vars: { vm_image: local-mini }
  hosts:
    10.10.10.10: { nodename: meta }
`;

describe('structured output', () => {
  it.each([
    [['--json', 'down'], 2, 'unknown_command'],
    [['--json', 'plan', '--nope'], 2, 'usage_error'],
    [['plan', '--json'], 2, 'manifest_not_found'],
    [['validate', '--json', '-f', 'absent.yml'], 2, 'manifest_not_found'],
    [['recreate', 'x', '--json'], 2, 'manifest_not_found'],
    [['network', 'x', '--json'], 2, 'unknown_command'],
    [['destroy', 'x', '--purge', '--json'], 2, 'usage_error'],
    [['exec', '--json'], 255, 'usage_error'],
    [['exec', 'meta', '--json', '--', 'true'], 255, 'no_deployment'],
    [['ssh', 'meta', '--json'], 255, 'no_deployment'],
    [['logs', 'meta', '--json', '--follow'], 2, 'usage_error'],
    [['logs', '--json', '--source', 'syslog'], 2, 'usage_error'],
  ])('%j prints one failure document and exits with %i', async (argv, exit, reason) => {
    const typed = await runInProcess(argv, home);
    const document = JSON.parse(typed.stdout);
    expect({ exit: typed.exit, reason: document.reason }).toEqual({ exit, reason });
    expect(document.failures).not.toHaveLength(0);
    expect(Object.keys(document)).toEqual(
      expect.arrayContaining(['error', 'reason', 'message', 'nodes', 'next', 'left', 'operationId', 'command']),
    );
    expect(typed.stderr).toMatch(/^error: /);
  });

  it.each([['version'], ['help'], ['--help'], ['plan', '--help'], ['--version'], ['status'], ['init']])(
    '%s --json prints one result document',
    async (...argv) => {
      const typed = await runInProcess([...argv, '--json'], home);
      expect(typed.exit).toBe(0);
      expect(typeof JSON.parse(typed.stdout)).toBe('object');
    },
  );

  it('is the same document in YAML', async () => {
    const json = await runInProcess(['plan', '--json'], home);
    const yaml = await runInProcess(['plan', '--yaml'], home);
    expect(parse(yaml.stdout)).toEqual(JSON.parse(json.stdout));
  });
});

describe('empty values', () => {
  const valued = commands.flatMap((command) =>
    command.options
      .filter(({ flags }) => flags.includes('<'))
      .map(({ flags }) => [...command.name.split(' '), /--[a-z0-9-]+/.exec(flags)?.[0] ?? '']),
  );

  it.each([...valued, ['purge', '--yes', '--home'], ['--home']])(
    '%s %s %s: is refused, and names the option',
    async (...words) => {
      const option = words.at(-1) ?? '';
      for (const argv of [
        [...words, ''],
        [...words.slice(0, -1), `${option}=`],
      ]) {
        const typed = await runInProcess(argv, home);
        expect(typed).toMatchObject({ exit: words[0] === 'ssh' || words[0] === 'exec' ? 255 : 2, stdout: '' });
        expect(typed.stderr).toMatch(new RegExp(`^error: option '[^']*${option} <.*' was given an empty value`));
      }
    },
  );

  const argued = commands.flatMap((command) =>
    command.arguments.filter(({ variadic }) => !variadic).map(({ name }) => ({ line: command.name, name, command })),
  );

  it.each(argued)('$line: an empty $name is one usage error', async ({ line, name, command }) => {
    const position = command.arguments.findIndex((each) => each.name === name);
    const given = command.arguments.flatMap(({ required }, index) =>
      index === position ? [''] : required || index < position ? ['x'] : [],
    );
    const typed = await runInProcess([...line.split(' '), ...given], home);
    expect(typed).toMatchObject({ exit: command.failureExit ?? 2, stdout: '' });
    expect(typed.stderr).toMatch(
      new RegExp(`^error: argument ${name} of ${line} is empty; [^\\n]*\\n(?:\\S+: .*\\n)?$`),
    );
    expect(typed.stderr.match(/^error:/gm)).toHaveLength(1);
  });

  it('are preserved in a guest command', async () => {
    expect((await runInProcess(['exec', 'n1', '--', 'printf', ''], home)).stderr).not.toContain('is empty');
  });

  it('an empty PADDOCK_HOME does not select the default lab directory', async () => {
    for (const argv of [['purge', '--yes'], ['plan'], ['status']]) {
      const typed = await runInProcess(argv, home, { env: { PADDOCK_HOME: '' } });
      expect(typed.exit).toBe(2);
      expect(typed.stderr).toMatch(/^error: PADDOCK_HOME is set but empty/);
    }
    const named = await runInProcess(['status', '--home', join(home, 'h')], home, { env: { PADDOCK_HOME: '' } });
    expect(named.exit).toBe(0);
  });
});

describe('text output', () => {
  it('keeps stdout for results', async () => {
    const typed = await runInProcess(['plan'], home);
    expect(typed).toEqual({
      exit: 2,
      stdout: '',
      stderr: expect.stringMatching(/^error: no manifest found.*\nnext: paddock --home \S+ init\n$/),
    });
  });

  it('repeats the manifest and lab directory in suggested commands', async () => {
    writeFileSync(join(home, 'my lab.yml'), lab);
    const typed = await runInProcess(['--home', join(home, 'a b'), 'plan', '-f', 'my lab.yml'], home);
    expect(typed.stdout).toContain(`next: paddock --home '${home}/a b' up -f 'my lab.yml'\n`);
  });

  it('shows every manifest diagnostic', async () => {
    writeFileSync(join(home, 'paddock.yml'), 'all:\n  hosts:\n    10.10.10.10: { vm_cpu: 0, vm_mem: 8Q }\n');
    const typed = await runInProcess(['validate'], home);
    expect(typed.exit).toBe(2);
    expect(typed.stderr.match(/^error: paddock\.yml:3:/gm)).toHaveLength(2);
  });

  it('escapes control characters from a file', async () => {
    writeFileSync(join(home, 'paddock.yml'), 'all:\n  hosts:\n    10.10.10.10: { vm_cpu: "\\e[2J" }\n');
    const typed = await runInProcess(['validate'], home);
    expect(typed.stderr).not.toContain('\u001b');
  });
});

describe('plan and validate', () => {
  it('read stdin', async () => {
    const typed = await runInProcess(['plan', '--json', '-f', '-'], home, { stdin: lab });
    expect(JSON.parse(typed.stdout)).toMatchObject({
      source: { kind: 'stdin' },
      nodes: [{ name: 'meta', outcome: 'create' }],
    });
  });

  it('suggest a file placeholder for a manifest read from stdin', async () => {
    const typed = await runInProcess(['plan', '-f', '-'], home, { stdin: lab });
    expect(typed.stdout).toContain(`next: paddock --home ${home}/home up -f FILE\n`);
  });

  it('write nothing and work without QEMU', async () => {
    writeFileSync(join(home, 'paddock.yml'), lab);
    const typed = await runInProcess(['plan'], home, { env: { PATH: '/nonexistent' } });
    expect(typed.exit).toBe(0);
    expect(existsSync(join(home, 'home'))).toBe(false);
  });

  it('accept absolute paths in a deleted working directory and report relative paths', async () => {
    writeFileSync(join(home, 'paddock.yml'), lab);
    expect((await runInProcess(['plan', '-f', join(home, 'paddock.yml')], home, { cwd: null })).exit).toBe(0);
    const typed = await runInProcess(['plan', '--json'], home, { cwd: null });
    expect(JSON.parse(typed.stdout)).toMatchObject({ error: 'usage', reason: 'working_directory_gone' });
  });
});

describe('init', () => {
  it.each(['single', 'dual', 'trio', 'full'])('writes a manifest that validates: %s', async (template) => {
    expect((await runInProcess(['init', template], home)).exit).toBe(0);
    expect((await runInProcess(['validate'], home)).exit).toBe(0);
    expect(readFileSync(join(home, 'paddock.yml'), 'utf8')).not.toContain(process.cwd());
  });

  it.each(['file', 'folder', 'dangling link'])('does not overwrite an existing file: %s', async (kind) => {
    const path = join(home, 'paddock.yml');
    if (kind === 'file') writeFileSync(path, 'mine');
    else if (kind === 'folder') mkdirSync(path);
    else symlinkSync('/nonexistent/target', path);
    const typed = await runInProcess(['init', '--json'], home);
    expect(typed.exit).toBe(4);
    expect(JSON.parse(typed.stdout)).toMatchObject({ reason: 'manifest_exists' });
    if (kind === 'file') expect(readFileSync(path, 'utf8')).toBe('mine');
  });

  it('does not write a file that its suggested commands would ignore', async () => {
    expect(await runInProcess(['init', '-f', '-'], home)).toMatchObject({
      exit: 2,
      stderr: expect.stringMatching(/^error: init cannot write to stdout/),
    });
    expect(readdirSync(home)).toEqual([]);
  });

  it('rejects an unknown template', async () => {
    const typed = await runInProcess(['init', 'huge'], home);
    expect(typed.exit).toBe(2);
    expect(existsSync(join(home, 'paddock.yml'))).toBe(false);
  });
});
