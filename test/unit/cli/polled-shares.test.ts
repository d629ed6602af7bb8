import { expect, test } from 'vitest';
import { labWith9p } from './9p-lab.ts';
import { succeed } from './snapshot-lab.ts';

test.each([
  ['virtiofs', 'watch: true', false, undefined],
  ['9p', 'watch: true, transport: 9p', false, ['/src']],
  ['a Windows drive', 'watch: true', true, ['/src']],
  ['9p without watch', 'transport: 9p', false, undefined],
])('up and status describe a share on %s', async (_, options, isOnWindowsDrive, expected) => {
  const cli = await labWith9p(options, ({ ports }) => (ports.resources.isOnWindowsDrive = () => isOnWindowsDrive));
  expect(cli.ports.seen.filter(({ text }) => text?.includes('--force-polling'))).toHaveLength(expected?.length ?? 0);
  const { nodes } = await succeed(cli, 'status');
  expect(nodes.find(({ name }) => name === 'node-1').polledShares).toEqual(expected);
});
