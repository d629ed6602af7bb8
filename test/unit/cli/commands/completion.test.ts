import { spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { commands } from '../../../../src/cli/command-table.ts';
import { completionTable, shellScript } from '../../../../src/cli/completion.ts';
import { createTestDirectory, runInProcess } from '../run-in-process.ts';
import { temporaryDirectory } from '../../../fakes/temporary-directory.ts';

const table = completionTable(commands);
const folder = temporaryDirectory('paddock-completion-');
writeFileSync(join(folder, 'bash'), shellScript('bash', table));
// A stub for the command that the completion script calls to list nodes and groups.
writeFileSync(
  join(folder, 'paddock'),
  `#!/bin/sh
case $1 in
hosts) printf '10.10.10.10 meta\\n10.10.10.11 node-1 pg.lab\\n' ;;
groups) printf 'pg_main: node-1\\npg$HOME: meta\\npg two: meta\\n' ;;
completion) [ $2 = labs ] && printf 'shop\\nfix\\n' || printf 'u24\\nlocal-mini\\n' ;;
esac
`,
  {
    mode: 0o755,
  },
);

/** Returns the completions that bash offers for the last word, without the builtins that Bash 3.2 lacks. */
function offered(...words) {
  const script = `enable -n mapfile readarray compopt; source ${join(folder, 'bash')}; COMP_WORDS=("$@"); COMP_CWORD=$(($# - 1)); _paddock; printf '%s\\n' "\${COMPREPLY[@]}"`;
  const ended = spawnSync('bash', ['--norc', '-c', script, 'bash', 'paddock', ...words], {
    encoding: 'utf8',
    env: { PATH: `${folder}:${process.env['PATH'] ?? ''}` },
  });
  expect(ended.stderr).toBe('');
  return ended.stdout.split('\n').filter((line) => line !== '');
}

const namedValues = [
  ['--lab ', ['shop', 'fix']],
  ['snapshot list --lab s', ['shop']],
  ['forget fi', ['fix']],
  ['up --image ', ['u24', 'local-mini']],
  ['image rm lo', ['local-mini']],
  ['init --from sho', []],
];

describe('completion in bash', () => {
  it('offers every command', () => {
    const first = [...new Set(commands.map(({ name }) => name.split(' ')[0]))];
    expect(
      offered('')
        .filter((word) => !word.startsWith('-'))
        .toSorted(),
    ).toEqual([...first, 'help'].toSorted());
    expect(offered('des')).toEqual(['destroy']);
  });

  it('offers subcommands and argument choices', () => {
    expect(offered('image', 'b')).toEqual(['build']);
    expect(offered('completion', 'f')).toEqual(['fish']);
    expect(offered('init', 'tr')).toEqual(['trio']);
  });

  it('offers aliases, and completes their commands', () => {
    expect(offered('image', 'd')).toEqual(['delete']);
    expect(offered('ssh-config', 'i')).toEqual(['install']);
    expect(offered('hosts', '--i')).toEqual(['--install']);
    expect(offered('disk', 'rm', 'me')).toEqual(['meta']);
    expect(offered('snapshot', 'rm', '--y')).toEqual(['--yes', '--yaml']);
    expect(offered('export', '--ye')).toEqual(['--yes']);
  });

  it('offers command options and global options', () => {
    expect(offered('up', '--e')).toEqual(['--expect-plan']);
    expect(offered('up', '--j')).toEqual(['--json']);
    expect(offered('--json', 'ssh-config', '--in')).toEqual(['--install']);
  });

  it('offers node names regardless of earlier arguments', () => {
    expect(offered('ssh', '')).toEqual(expect.arrayContaining(['meta', 'node-1']));
    expect(offered('--home', 'stop', 'ssh', 'no')).toEqual(['node-1']);
    expect(offered('up', '-f', 'x.yml', 'me')).toEqual(['meta']);
    expect(offered('cp', 'no')).toEqual(['node-1']);
  });

  it('offers the groups that have plain names', () => {
    expect(offered('stop', 'pg')).toEqual(['pg_main']);
  });

  it.each(namedValues)('offers labs or images after %s', (line, names) => {
    expect(offered(...line.split(' '))).toEqual(names);
  });

  it('offers no words for a file or free-form value', () => {
    expect(offered('up', '-f', '')).toEqual([]);
    expect(offered('provision', '--timeout', '')).toEqual([]);
  });
});

describe('completion in other shells', () => {
  it.each(['zsh', 'fish'])('the %s script lists every command and parses if the shell is installed', (shell) => {
    const script = shellScript(shell, table);
    for (const { name } of commands) expect(script).toContain(name.split(' ')[0]);
    const file = join(folder, shell);
    writeFileSync(file, script);
    const parsed = spawnSync(shell, [shell === 'fish' ? '--no-execute' : '-n', file], { encoding: 'utf8' });
    if (parsed.error === undefined) expect([parsed.status, parsed.stderr]).toEqual([0, '']);
    else process.stdout.write(`not parsed: the completion for ${shell}, which is not installed\n`);
  });

  it('fish offers labs and images if it is installed', () => {
    const file = join(folder, 'names.fish');
    writeFileSync(file, shellScript('fish', table));
    const env = { PATH: `${folder}:${process.env['PATH'] ?? ''}`, HOME: folder };
    for (const [line, names] of namedValues) {
      const script = `source ${file}; complete -C 'paddock ${line}'`;
      const ended = spawnSync('fish', ['--no-config', '-c', script], { encoding: 'utf8', env, cwd: folder });
      if (ended.error !== undefined) return void process.stdout.write('not run: fish, which is not installed\n');
      expect(ended.stdout.match(/^\S+/gmu)?.toSorted() ?? [], line).toEqual(names.toSorted());
    }
  });

  it('the completion command supports three shells', async () => {
    const typed = await runInProcess(['completion', 'bash'], createTestDirectory());
    expect(typed).toMatchObject({ exit: 0, stderr: '' });
    expect(typed.stdout).toContain('complete -F _paddock paddock\n');
    expect((await runInProcess(['completion', 'tcsh'], createTestDirectory())).exit).toBe(2);
  });
});

describe('explain', () => {
  it('explains a reason and a variable, lists both, and suggests the nearest', async () => {
    const home = createTestDirectory();
    expect((await runInProcess(['explain', 'vm_ports'], home)).stdout).toContain('live where QEMU can');
    expect((await runInProcess(['explain', 'nodes_removed'], home)).stdout).toContain('exit 4');
    expect((await runInProcess(['explain'], home)).stdout).toContain('\nvm_mem\n');
    expect(await runInProcess(['explain', 'vm_memm'], home)).toMatchObject({
      exit: 2,
      stderr: expect.stringContaining('vm_mem'),
    });
    expect(JSON.parse((await runInProcess(['explain', 'vm_cpu', '--json'], home)).stdout)).toMatchObject({
      kind: 'variable',
    });
  });
});
