import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { sampleRows } from '../../../setup/tiers.ts';
import { createHost } from './host-and-guest.ts';

/** `hook PATH...` writes hooks that print their name. */
const hook = `hook() { for path; do mkdir -p "\${path%/*}"; printf '#!/bin/sh\\necho ran %s # PASSWORD\\n' "$path" >"$path"; chmod +x "$path"; done; }`;
const withHooks = (script, options) => createHost(`${hook}\n${script}`, options);
const commit = 'git commit -q --allow-empty -m two';
const push = 'git init -q --bare ~/remote; git push -q ~/remote main';
const global = "user core.hooksPath '~/hooks'";

describe('a hook that the node lacks stops the command', () => {
  test.each(
    sampleRows(4, [
      ['pre-commit', commit, `hook ~/hooks/pre-commit; ${global}`],
      ['commit-msg', commit, `hook ~/hooks/commit-msg; ${global}`],
      ['pre-push', push, `hook ~/hooks/pre-push; ${global}`],
      ['reference-transaction', commit, `hook ~/hooks/reference-transaction; ${global}`],
      [
        'pre-commit',
        commit,
        `hook ~/h/pre-commit; git config -f ~/w core.hooksPath ~/h; user includeIf.gitdir:share/.path w`,
      ],
      ['pre-commit', commit, `hook ~/h/pre-commit; mkdir h; ln -s ~/h/pre-commit h; user core.hooksPath ~/share/h`],
      ['pre-commit', commit, 'hook ~/h/pre-commit; user core.hooksPath ../h'],
      ['pre-commit', commit, 'hook ~/h/pre-commit; git config core.hooksPath ~/h'],
      ['pre-push', push, 'hook ~/h/pre-push; git config core.hooksPath ~/h'],
      ['pre-commit', commit, 'user hook.x.event pre-commit; user hook.x.command PASSWORD; git config core.hooksPath h'],
      ['pre-push', push, 'user hook.x.event pre-push; user hook.x.command PASSWORD'],
    ]),
  )('%s in `%s` after `%s`', (name, command, script) => {
    const { guest, allText } = withHooks(script);
    const { status, stderr } = guest(command);
    expect(status).not.toBe(0);
    expect(stderr).toContain(`paddock: the node cannot run the hook ${name} `);
    expect(guest('git status -s >/dev/null; git switch -qc side; git log --format=%s').stdout).toBe('one\n');
    expect(allText()).not.toContain('PASSWORD');
  });

  test('if a variable names its directory', () => {
    const variables = { GIT_CONFIG_COUNT: '1', GIT_CONFIG_KEY_0: 'core.hooksPath', GIT_CONFIG_VALUE_0: '~/h' };
    expect(withHooks('hook ~/h/pre-commit', { variables }).guest(commit).status).toBe(1);
  });
});

test.each(
  sampleRows(4, [
    ['a relative directory', 'hook h/pre-commit .git/hooks/pre-commit; user core.hooksPath h'],
    ['a directory in the share', 'hook h/pre-commit; user core.hooksPath ~/share/h'],
    ['a link to the share', `hook h/pre-commit; ln -s share/h ~/hooks; ${global}`],
    ["the repository's own directory", `hook h/pre-commit ~/hooks/pre-commit; ${global}; git config core.hooksPath h`],
    ["a missing directory, which hides the repository's hooks", `hook .git/hooks/pre-commit; ${global}`],
    ['hooks that are turned off', 'hook .git/hooks/pre-commit; user core.hooksPath /dev/null'],
    [
      'a hook that is not executable',
      `hook ~/hooks/pre-commit; chmod -x ~/hooks/*; ${global}; git config advice.ignoredHook no`,
    ],
    ['a disabled hook', 'user hook.x.event pre-commit; user hook.x.command false; user hook.x.enabled false'],
  ]),
)('a commit runs the same hooks as on the host, with %s', (_, script) => {
  const { guest, host } = withHooks(script);
  expect(guest(commit)).toMatchObject({ status: 0, stderr: host(commit).stderr });
});

test('a nested repository runs the hooks of the checkout', () => {
  const { guest } = withHooks('hook h/pre-commit; repository nested; git -C nested config core.hooksPath ../h');
  expect(guest(`cd nested; ${commit}`)).toMatchObject({ status: 0, stderr: 'ran h/pre-commit\n' });
});

test('a hook that runs after the work only warns', () => {
  const { guest } = withHooks(`hook ~/hooks/post-commit ~/hooks/post-checkout; ${global}`);
  const { status, stderr } = guest(`${commit}; git switch -qc side`);
  expect([status, stderr.match(/(?<=skipped the hook )\S+/gu)]).toEqual([0, ['post-commit', 'post-checkout']]);
});

test("the node's own hooks replace the substitutes, and a new hook of the host is noticed", () => {
  const { guest, read, home } = withHooks(`hook ~/hooks/pre-commit h/pre-commit; ${global}`);
  expect(guest(`user core.hooksPath h; ${commit}`)).toMatchObject({ status: 0, stderr: 'ran h/pre-commit\n' });
  expect(read().sources).toContain(join(home, 'hooks/pre-push'));
});
