import { expect, test } from 'vitest';
import { decideForPlugin } from '../../../../src/core/ansible/rehearsal.ts';

const chosen = ['checksConnections', 'reportsSkippedPlays'];
const rehearsed = ['runsListedPlays', ...chosen, 'keepsInventory'];
const server = { serverAddresses: ['192.0.2.5/32'] };

test.each([
  [undefined, {}, false, []],
  [{ skip: ['backup'] }, {}, false, ['reportsSkippedPlays']],
  [{ overrides: 'lab' }, {}, false, ['reportsSkippedPlays']],
  [{ localTasks: true }, {}, false, chosen],
  [{ localTasks: true }, server, false, [...chosen, 'keepsInventory']],
  [{ localTasks: [] }, {}, false, ['skipsLocalTasks', ...rehearsed]],
  [{ localTasks: ['ca'] }, {}, true, rehearsed],
])('the options %j and the node %j, on the control node: %s', (options, node, onControlNode, expected) => {
  const decisions = decideForPlugin(options, [node], onControlNode);
  expect(Object.keys(decisions).filter((name) => decisions[name] === true)).toEqual(expected);
});
