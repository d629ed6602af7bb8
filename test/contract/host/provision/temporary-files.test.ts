// A rehearsal undoes what its unlisted local tasks have written to the temporary directory.
import { existsSync, readdirSync, readFileSync, readlinkSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { writeProject } from '../../../lab/provision/ansible-project.ts';
import { local } from '../../../lab/provision/local-tasks.ts';
import { releaseTest } from '../../../setup/tiers.ts';
import { openComputer, say, versions } from './rehearsal.ts';

releaseTest('a run without overrides gets the real value after a rehearsal', async () => {
  const { project, temporary, run, write } = openComputer();
  const dest = join(temporary, 'token');
  write([local({ copy: { content: '{{ token }}', dest, force: false } }), say(`{{ lookup("file", "${dest}") }}`)], {
    'group_vars/all.yml': 'token: real',
    'lab/group_vars/all.yml': 'token: rehearsal',
  });
  expect((await run({ localTasks: [], overrides: join(project, 'lab') })).said).toEqual(['rehearsal']);
  expect((await run({ localTasks: true })).said).toEqual(['real']);
  expect(readFileSync(dest, 'utf8')).toBe('real');
});

test.each(versions)("a failed run restores earlier files, and keeps a listed task's files (%s)", async (version) => {
  const { temporary, run, write } = openComputer(version);
  const top = join(temporary, 'top');
  writeProject(top, { 'tree/old': 'mine', 'tree/other': 'mine', edited: 'mine' });
  symlinkSync('tree/other', `${top}/link`);
  const block = [
    { copy: { src: 'tree', dest: top } },
    { lineinfile: { path: `${top}/edited`, line: 'stand-in' } },
    { copy: { content: 'stand-in', dest: `${top}/link` } },
    { file: { path: `${top}/made/below`, state: 'directory' } },
    { template: { src: 'hosts', dest: `${top}/made/below` } },
    { name: 'Listed', raw: `touch ${top}/made/listed` },
    { fail: { msg: 'said done' } },
  ];
  write([local({ block })], { 'files/tree/old': 'stand-in', 'files/tree/new/file': 'stand-in' });
  const { said, output, reported } = await run({ localTasks: ['Listed'] });
  expect([said[0], reported('skipped'), reported('warning')], output).toEqual(['done', [], []]);
  const left = ['edited', 'link', 'made', 'made/listed', 'tree', 'tree/old', 'tree/other'];
  expect(readdirSync(top, { recursive: true }).sort()).toEqual(left);
  for (const name of ['edited', 'tree/old', 'tree/other']) expect(readFileSync(join(top, name), 'utf8')).toBe('mine');
  expect(readlinkSync(`${top}/link`)).toBe('tree/other');
});

for (const [signal, ending] of [
  ['SIGTERM', { message: expect.stringContaining('"signal":"SIGTERM"') }],
  ['SIGINT', { exitCode: 99 }],
  ['SIGKILL', { message: expect.stringContaining('"signal":"SIGKILL"') }],
])
  releaseTest(`a run that ${signal} ends leaves no file`, async () => {
    const { temporary, run, write } = openComputer();
    const dest = join(temporary, 'token');
    // The parent of a lookup's shell is a worker, whose parent is the main process.
    const stop = `test -s ${dest} && touch ${dest}-seen && kill -${signal.slice(3)} $(cut -d " " -f 4 /proc/$PPID/stat)`;
    write([local({ copy: { content: 'stand-in', dest } }), say(`{{ lookup('pipe', '${stop}') }}`)]);
    expect(await run({ localTasks: [] }).catch((error) => error)).toMatchObject(ending);
    expect([existsSync(`${dest}-seen`), existsSync(dest)]).toEqual([true, false]);
  });
