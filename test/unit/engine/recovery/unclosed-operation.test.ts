import { expect, test } from 'vitest';
import { failure } from '../../../../src/core/errors/result.ts';
import { operationDetails } from '../../../../src/engine/inspect/history.ts';
import { status as labStatus } from '../../../../src/engine/inspect/status.ts';
import { operationHistoryText } from '../../../../src/operations/inspect/history-view.ts';
import { plainNodes, valueOf } from '../lab.ts';
import { cliAfter } from '../../cli/model-cli.ts';

const manifest = plainNodes(2);

const labOf = () => cliAfter(manifest, 'up');

async function pastStop(cli) {
  const { operations } = (await cli.run('history')).answer;
  return operations?.find(({ command }) => command === 'stop');
}

// The note has no code or field, so only its words tell the two cases apart.
test.each([
  ['alive', true],
  ['gone', false],
  ['unverifiable', false],
])('status names an open operation whose owner is %s, and calls it running: %s', async (liveness, isRunning) => {
  const cli = await cliAfter(plainNodes(1));
  expect(await cli.killedAt('up', 'before hypervisor.launch')).not.toBeNull();
  const { id, steps } = cli.state().operation;
  const processes = { ...cli.ports.processes, checkLiveness: () => liveness };
  const { note } = valueOf(await labStatus({ ...cli.ports, processes }, { scope: null }));
  expect(note).toContain(id);
  expect(note).toContain(steps.find(({ state }) => state === 'running').id);
  expect(note).toContain(isRunning ? 'is running' : 'has not finished');
});

test.each(['recover', 'start'])('%s treats an operation as completed if all its steps are complete', async (next) => {
  const cli = await labOf();
  expect(await cli.killedAt('stop', 'before store.archive')).not.toBeNull();
  const ends = cli.state()?.operation?.steps.map(({ endedAt }) => endedAt) ?? [];
  expect(await cli.run(next)).toMatchObject({ exit: 0 });
  const endedAt = ends.toSorted().at(-1);
  expect(await pastStop(cli)).toMatchObject({ status: 'complete', endedAt, steps: { complete: 2, all: 2 } });
  expect(cli.state()?.events.map(({ kind }) => kind)).not.toContain('operation.lost');
});

test.each([
  ['complete', false],
  ['partial', true],
])('an operation archived as %s is left unchanged', async (status, goesWrong) => {
  const cli = await labOf();
  if (goesWrong) cli.host.failing.set('stop node-1', [failure('tool_missing', { tool: 'qemu-img', packages: 'x' })]);
  expect(await cli.killedAt('stop', 'after store.archive')).not.toBeNull();
  const filed = await pastStop(cli);
  expect(filed).toMatchObject({ status });
  expect(await cli.run('recover')).toMatchObject({ exit: 0 });
  expect(await pastStop(cli)).toEqual(filed);
  expect(cli.state()).toMatchObject({ operation: null });
  expect(cli.state()?.events.at(-1)?.kind).toBe(`operation.${status}`);
});

test.each([
  ['stop', 'before hypervisor.stop', 'restart', 'superseded', '; the next command took over'],
  ['restart', 'before hypervisor.launch', 'recover', 'lost', '; recovered later'],
  ['stop', 'after hypervisor.stop', 'recover', 'complete', '; all steps had finished'],
])('an unobserved end has no timestamp: %s, killed %s, then %s', async (line, where, next, status, words) => {
  const cli = await labOf();
  expect(await cli.killedAt(line, where)).not.toBeNull();
  const id = cli.state()?.operation?.id ?? '';
  await cli.ports.clock.sleep(25_000);
  expect(await cli.run(next)).toMatchObject({ exit: 0 });
  const past = valueOf(await operationDetails(cli.ports, id));
  expect(past).toMatchObject({ status, endedAt: null, durationMs: null });
  const text = operationHistoryText(past, { file: null, home: null });
  expect(text).toContain(`: ${line}, ${status}\n`);
  expect(text).toContain(`ended     unknown: killed or host went down${words}\n`);
  expect(text).not.toContain('25.0 s');
  expect(text.includes('\nlost: the command was interrupted during this step')).toBe(status !== 'complete');
});
