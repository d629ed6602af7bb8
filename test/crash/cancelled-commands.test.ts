import { expect, test } from 'vitest';
import { modelCli } from '../unit/cli/model-cli.ts';
import { twoNodes } from '../unit/engine/lab.ts';
import { cancelledClis } from './model/cancelled-clis.ts';

const powers = async (cli) => (await cli.run('status')).answer.nodes?.map(({ name, observed }) => [name, observed]);

test.each([
  ['up --rollback --parallel 1', []],
  ['up --cache', []],
  ['stop --force --parallel 1', ['up']],
  ['start --parallel 1', ['up', 'stop']],
  ['restart --parallel 1', ['up']],
  ['reload --shares', ['up']],
  ['suspend', ['up']],
  ['resume --keep-clock', ['up', 'suspend']],
  ['snapshot save base', ['up']],
  ['snapshot restore base --yes --disk-only', ['up', 'snapshot save base']],
  ['destroy --yes --delete-persistent', ['up']],
  ['purge --yes', ['up']],
])('after Ctrl-C in %s, the next lines run and leave the nodes as the command would', async (line, before) => {
  const [begun, whole] = [modelCli(), modelCli()];
  for (const cli of [begun, whole]) {
    cli.manifests.set('paddock.yml', twoNodes);
    for (const each of before) expect(await cli.run(each)).toMatchObject({ exit: 0 });
  }
  await whole.run(line);
  for await (const { cli, result, point } of cancelledClis(begun, line, { stride: 37 })) {
    for (const next of result.answer.next ?? [])
      expect(await cli.run(`${next} --yes`), `${point}: ${next}`).toMatchObject({ exit: 0 });
    expect(await powers(cli), `${point}: ${result.stderr}`).toEqual(await powers(whole));
  }
});
