// The plugin in an Ansible that differs from the tested ones, and the parts of its report that need a patch.
import { existsSync, writeFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { until } from '../../../lab/until.ts';
import { releaseTest } from '../../../setup/tiers.ts';
import { openComputer, say } from './rehearsal.ts';

/** Python runs `code` before it starts Ansible. */
function runAfter(code, options = {}, play = {}) {
  const { project, run, write } = openComputer('installed');
  write([say('hunter2')], { 'python/sitecustomize.py': code }, play);
  return run({ localTasks: true }, { variables: { PYTHONPATH: `${project}/python` }, ...options });
}

test('no play runs if Ansible lacks a function that the plugin replaces', async () => {
  const { exitCode, said, output } = await runAfter(
    'from ansible.parsing.dataloader import DataLoader\ndel DataLoader.list_directory',
  );
  expect({ exitCode, said }).toEqual({ exitCode: 1, said: [] });
  expect(output).toContain('lacks DataLoader.list_directory');
});

releaseTest('a newer Ansible gets a warning, and a terminal gets no secret', async () => {
  const { said, reported } = await runAfter('from ansible import release\nrelease.__version__ = "2.100.0b1"', {
    secrets: ['hunter2'],
  });
  expect(said).toEqual(['***']);
  expect(reported('warning')).toMatchObject([{ text: expect.stringContaining('2.100.0b1 is newer') }]);
});

releaseTest('a play for an unknown group is reported', async () => {
  expect((await runAfter('', {}, { hosts: 'misspelled' })).reported('end')).toMatchObject([{ matchedNoHost: true }]);
});

test('no play starts before the guests are ready', async () => {
  const { project, run, write } = openComputer('installed');
  const noticeWait = `import sys, time
def sleep(seconds, original=time.sleep):
    if sys._getframe(1).f_code.co_name == 'wait_for_guests':
        open('waiting', 'w').close()
    original(seconds)
time.sleep = sleep`;
  write([say('{{ lookup("file", "clock") }}')], { clock: 'behind', 'python/sitecustomize.py': noticeWait });
  const waiting = until('the plugin to wait', () => existsSync(`${project}/waiting`));
  const guestsReady = waiting.then(() => writeFileSync(`${project}/clock`, 'correct'));
  const { said } = await run({ localTasks: true }, { guestsReady, variables: { PYTHONPATH: `${project}/python` } });
  expect(said).toEqual(['correct']);
});
