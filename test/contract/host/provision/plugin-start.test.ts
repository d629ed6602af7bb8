// The plugin in an Ansible that differs from the tested ones, and the parts of its report that need a patch.
import { expect, test } from 'vitest';
import { openComputer, say } from './rehearsal.ts';

/** Python runs `code` before it starts Ansible. */
function runAfter(code, options = {}, play = {}) {
  const { project, run, write } = openComputer();
  write([say('hunter2')], { 'python/sitecustomize.py': code }, play);
  return run(undefined, { variables: { PYTHONPATH: `${project}/python` }, ...options });
}

test('no play runs if Ansible lacks a function that the plugin replaces', async () => {
  const { exitCode, said, output } = await runAfter(
    'from ansible.parsing.dataloader import DataLoader\ndel DataLoader.list_directory',
  );
  expect({ exitCode, said }).toEqual({ exitCode: 1, said: [] });
  expect(output).toContain('lacks DataLoader.list_directory');
});

test('a newer Ansible gets a warning, and a terminal gets no secret', async () => {
  const { said, reported } = await runAfter('from ansible import release\nrelease.__version__ = "2.100.0b1"', {
    secrets: ['hunter2'],
  });
  expect(said).toEqual(['***']);
  expect(reported('warning')).toMatchObject([{ text: expect.stringContaining('2.100.0b1 is newer') }]);
});

test('a play for an unknown group is reported', async () => {
  expect((await runAfter('', {}, { hosts: 'misspelled' })).reported('end')).toMatchObject([{ matchedNoHost: true }]);
});
