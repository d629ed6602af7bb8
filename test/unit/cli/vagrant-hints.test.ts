import { expect, test } from 'vitest';
import { commands } from '../../../src/cli/command-table.ts';
import { parseCommandLine } from '../../../src/cli/parse.ts';
import { savedLab, succeed } from './snapshot-lab.ts';

const parse = (line) => parseCommandLine(line.split(' '), commands);

test.each([
  ['global-status', ['paddock list']],
  ['global-status --prune', ['paddock list']],
  ['box', ['paddock image list', 'paddock image pull']],
  ['box add debian/bookworm64', ['paddock image pull', 'paddock image import']],
  ['box remove old', ['paddock image rm']],
  ['package meta', ['paddock image commit', 'paddock export']],
  ['upload file', ['paddock cp']],
  ['snapshot pop', ['paddock snapshot restore']],
])('%s suggests %j', (line, suggested) => {
  expect(parse(line).failures).toMatchObject([{ reason: 'unknown_command', suggested }]);
  const names = commands.map(({ name }) => name);
  for (const command of suggested) expect(names).toContain(command.replace('paddock ', ''));
});

test.each([
  ['destroy -f', '--yes'],
  ['--lab test destroy meta --force', '--yes'],
  ['stop -f', '--force'],
  ['ssh -c uptime', 'paddock ssh NODE COMMAND'],
  ['ssh meta -c uptime', 'paddock ssh NODE COMMAND'],
  ['ssh meta --command=uptime', 'paddock ssh NODE COMMAND'],
  ['up --provision', 'paddock provision --step NAME'],
  ['provision --provision-with shell', '--step NAME'],
  ['status --machine-readable', '--json'],
  ['snapshot delete meta base', 'snapshot delete <name>'],
])('%s is rejected and names %s', (line, hint) => {
  expect(parse(line).failures).toEqual([{ reason: 'usage_error', problem: expect.stringContaining(hint) }]);
});

test('the options keep their meaning elsewhere', () => {
  expect(parse('up -f lab.yml').input.options).toMatchObject({ file: 'lab.yml' });
  expect(parse('ssh meta sh -c uptime').input.arguments).toEqual(['meta', 'sh', '-c', 'uptime']);
});

test.each([
  ['snapshot save meta new --disk-only', 'unknown_node', 'paddock snapshot save new meta --disk-only'],
  ['snapshot restore meta base --yes', 'snapshot_not_found', 'paddock snapshot restore base meta'],
])('%s changes nothing and suggests the other order', async (line, reason, suggestion) => {
  const cli = await savedLab();
  const before = cli.state();
  const { answer } = await cli.run(line);
  expect([answer.reason, answer.next[0]]).toEqual([reason, suggestion]);
  expect(cli.state()).toBe(before);
  await succeed(cli, `${suggestion} --yes`);
});

test('a misspelled node is not taken for a snapshot name', async () => {
  const { answer } = await (await savedLab()).run('snapshot save new mta');
  expect(answer).toMatchObject({ reason: 'unknown_node', next: [] });
});

test('a snapshot may have the name of a node', async () => {
  const cli = await savedLab();
  await succeed(cli, 'snapshot save meta node-1');
  const { snapshots } = await succeed(cli, 'snapshot list');
  expect(snapshots).toContainEqual(
    expect.objectContaining({ name: 'meta', nodes: [expect.objectContaining({ name: 'node-1' })] }),
  );
});
