import { expect, test } from 'vitest';
import { oneNode } from '../../engine/lab.ts';
import { cliAfter } from '../model-cli.ts';

test('a copy from a node cannot write into or overwrite the lab directory', async () => {
  const cli = await cliAfter(oneNode, 'up');
  const { home } = cli.ports.layout;
  for (const [words, path] of [
    [`meta:/etc/hosts ${home}/state/`, `${home}/state/`],
    [`meta:/etc/hosts ${home}`, home],
    ['-r meta:.paddock /home/u', home],
  ]) {
    const { exit, answer } = await cli.run(`cp ${words}`);
    expect([exit, answer.reason, answer.message]).toEqual([2, 'path_in_home', expect.stringMatching(`^${path}: `)]);
  }
  for (const words of ['-r meta:/tmp/x/. /home/u', '-r meta:/tmp/u /home', '-r meta:/ /home/u/']) {
    expect((await cli.run(`cp ${words}`)).answer.reason, words).toBe('path_above_home');
  }
  for (const words of ['-r meta:/etc/ssh /home/u', 'meta:/tmp/u /home', '-r meta:/tmp/x/. /home/u/new']) {
    expect(await cli.run(`cp ${words}`), words).toMatchObject({ exit: 0 });
  }
  expect((await cli.run(`cp ${home}/state/current.json meta:`)).exit).toBe(0);
  expect((await cli.run('cp meta:/etc/hosts /home/u')).exit).toBe(0);
});
