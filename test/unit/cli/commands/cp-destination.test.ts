import { expect, test } from 'vitest';
import { oneNode } from '../../engine/lab.ts';
import { cliAfter } from '../model-cli.ts';
import { modelRoot, modelUserHome } from '../../../fakes/model-paths.ts';

test('a copy from a node cannot write into or overwrite the lab directory', async () => {
  const cli = await cliAfter(oneNode, 'up');
  const { home } = cli.ports.layout;
  for (const [words, path] of [
    [`meta:/etc/hosts ${home}/state/`, `${home}/state/`],
    [`meta:/etc/hosts ${home}`, home],
    [`-r meta:.paddock ${modelUserHome}`, home],
  ]) {
    const { exit, answer } = await cli.run(`cp ${words}`);
    expect([exit, answer.reason, answer.message]).toEqual([2, 'path_in_home', expect.stringMatching(`^${path}: `)]);
  }
  for (const words of [
    `-r meta:/tmp/x/. ${modelUserHome}`,
    `-r meta:/tmp/u ${modelRoot}`,
    `-r meta:/ ${modelUserHome}/`,
  ]) {
    expect((await cli.run(`cp ${words}`)).answer.reason, words).toBe('path_above_home');
  }
  for (const words of [
    `-r meta:/etc/ssh ${modelUserHome}`,
    `meta:/tmp/u ${modelRoot}`,
    `-r meta:/tmp/x/. ${modelUserHome}/new`,
  ]) {
    expect(await cli.run(`cp ${words}`), words).toMatchObject({ exit: 0 });
  }
  expect((await cli.run(`cp ${home}/state/current.json meta:`)).exit).toBe(0);
  expect((await cli.run(`cp meta:/etc/hosts ${modelUserHome}`)).exit).toBe(0);
});
