import { expect, test } from 'vitest';
import { history, operationDetails } from '../../../../src/engine/inspect/history.ts';
import { converge } from '../../../../src/engine/converge/converge.ts';
import { historyText, operationHistoryText } from '../../../../src/operations/inspect/history-view.ts';
import { bringUp, lab, oneNode, reasonsOf, stoppedLab, twoNodes, upRequest, valueOf } from '../lab.ts';
import { savedLab, succeed } from '../../cli/snapshot-lab.ts';
import { onTerminal } from '../../ui/terminal.ts';

const carried = { file: null, home: null };

test('history lists saved operations, newest first, and the open operation', async () => {
  const fixture = await stoppedLab(twoNodes);
  const listed = valueOf(await history(fixture.ports));
  expect(listed.operations.map(({ command, status }) => [command, status])).toEqual([
    ['stop', 'complete'],
    ['up', 'complete'],
  ]);
  expect(historyText(listed, {})).toContain('meta, node-1');
});

test('history names the snapshot of each snapshot command', async () => {
  const cli = await savedLab();
  await succeed(cli, 'snapshot restore base --yes');
  await succeed(cli, 'snapshot delete base --yes');
  const listed = await succeed(cli, 'history');
  expect(listed.operations.map(({ command, snapshot }) => [command, snapshot])).toEqual([
    ['snapshot delete', 'base'],
    ['snapshot restore', 'base'],
    ['snapshot save', 'base'],
    ['up', undefined],
  ]);
  expect(historyText(listed, {})).toContain('snapshot restore base');
  const details = await succeed(cli, `history show ${listed.operations[0].id}`);
  expect(details).toMatchObject({ command: 'snapshot delete', snapshot: 'base', status: 'complete' });
  expect(operationHistoryText({ ...details, again: null }, carried)).toContain('snapshot delete base');
});

test('an empty history is reported as such, since the lab may be adopted or its files damaged', () => {
  const damaged = [{ file: 'operations/x/operation.json', problem: 'is empty' }];
  expect(historyText({ note: null, operations: [], damaged }, {}).split('\n')).toEqual([
    'no operations recorded',
    'warning: cannot read operations/x/operation.json (is empty)',
  ]);
});

test('an operation is found by ID prefix and reruns from its saved manifest', async () => {
  const fixture = lab();
  const { operationId } = await bringUp(fixture, oneNode);
  const past = valueOf(await operationDetails(fixture.ports, String(operationId).slice(0, 9)));
  expect(past.again).toEqual(['up', 'meta', '-f', `/inputs/${operationId}/manifest.yml`]);
  const text = operationHistoryText(past, carried);
  expect(text).toContain('create_data_disk (data)');
  expect(text).toContain(`rerun: paddock up meta -f /inputs/${operationId}/manifest.yml`);
});

test('the failed program and the end of its output are shown', async () => {
  const fixture = lab();
  const command = {
    name: 'qemu-img',
    argv: ['create'],
    exitStatus: 1,
    signal: null,
    timedOut: false,
    stderr: 'no room',
  };
  fixture.host.failing.set(`launch meta`, [{ reason: 'command_failed', command }]);
  const failed = valueOf(await converge(fixture.ports, upRequest(oneNode)));
  const past = valueOf(await operationDetails(fixture.ports, String(failed.operationId)));
  expect(past.failedCommand).toEqual(command);
  expect(operationHistoryText(past, carried)).toContain('command: qemu-img create (status 1)\n  no room');
});

test('an unknown or ambiguous ID prefix is refused', async () => {
  const fixture = await stoppedLab(oneNode);
  expect(reasonsOf(await operationDetails(fixture.ports, 'ffff'))).toEqual(['operation_unknown']);
  expect(reasonsOf(await operationDetails(fixture.ports, ''))).toEqual(['operation_unknown']);
});

test.each([6, 25, 63])('history fits 80 columns with a node name of %i characters', async (length) => {
  const fixture = lab();
  const name = 'n'.repeat(length);
  const { operationId } = await bringUp(fixture, twoNodes.replace('node-1', name));
  const list = historyText(valueOf(await history(fixture.ports)), { columns: 80 });
  const details = operationHistoryText(valueOf(await operationDetails(fixture.ports, String(operationId))), {
    ...carried,
    columns: 80,
  });
  for (const text of [list, details].map((each) => onTerminal(each))) {
    expect(text).toContain(name);
    expect(text.split('\n').filter((line) => line.length > 80 && !line.startsWith('rerun: '))).toEqual([]);
  }
});
