import { expect, test } from 'vitest';
import { editHostsBlock } from '../../../../src/core/network/hosts-block.ts';

const meta = { address: '10.10.10.10', names: ['meta', 'db'] };
const begin = '# BEGIN paddock /lab\n';
const end = '# END paddock /lab\n';

test.each(['', '127.0.0.1 localhost', '::1 a\r\n\r\n', '# meta \xe9\n'])('removing the block restores %j', (text) => {
  const installed = editHostsBlock(text, '/lab', [meta]).value.text;
  expect(installed).toContain(`${begin}10.10.10.10 meta db\n${end}`);
  expect(editHostsBlock(installed, '/lab', [meta]).value.text).toBe(installed);
  expect(editHostsBlock(installed, '/lab', []).value.text).toBe(text);
});

test("another lab's block and names are kept", () => {
  const first = `${begin}10.9.9.9 META\n${end}`;
  expect(editHostsBlock(first, '/lab\n2', [meta]).value).toMatchObject({
    text: `${first}# BEGIN paddock /lab%0A2\n10.10.10.10 db\n# END paddock /lab%0A2\n`,
    conflicts: [{ name: 'meta', address: '10.9.9.9' }],
  });
});

test.each([begin, end, end + begin, begin + end + begin + end])('damaged markers are refused: %j', (markers) => {
  expect(editHostsBlock(`::1 a\n${markers}::2 b\n`, '/lab', []).failures).toMatchObject([
    { reason: 'hosts_block_damaged', line: 2 },
  ]);
});
