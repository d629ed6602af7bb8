// The table of ways to act on the user's computer.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { gatewayAddress } from '../../../../src/core/network/gateway.ts';
import { localTaskRows, watchFiles, writeLocalTasks } from '../../../lab/provision/local-tasks.ts';
import { releaseTest } from '../../../setup/tiers.ts';
import { openComputer, openListeners, versionsAndMitogen } from './rehearsal.ts';

async function openTable(version) {
  const [computer, listeners] = [openComputer(version), await openListeners()];
  // Debian's Mitogen fails on a connection plugin that it has not replaced, and on a raw command with a computed part.
  const names = Object.keys(localTaskRows).filter(
    (name) => version !== 'mitogen' || !/\.local|plugin|needs a skipped|lookup in/u.test(name),
  );
  const rows = writeLocalTasks({ ...computer, ...listeners }, names);
  const changes = watchFiles(computer.project, computer.home);
  const effects = () => [...changes(), ...listeners.requests];
  const run = async (localTasks) => {
    const result = await computer.run({ localTasks }, listeners);
    expect(result.exitCode, result.output.slice(-3000)).toBe(0);
    return result;
  };
  return { rows, effects, run, project: computer.project };
}

test.each(versionsAndMitogen)('no row has an effect, and each is reported with its place (%s)', async (version) => {
  const { rows, effects, run, project } = await openTable(version);
  const { reported } = await run([]);
  expect(effects()).toEqual([]);
  expect(
    reported('skipped')
      .map(({ task, reason }) => `${task}: ${reason}`)
      .sort(),
  ).toEqual(rows.flatMap(({ name, reason }) => (reason === null ? [] : `${name}: ${reason}`)).sort());
  for (const { task, file, line } of reported('skipped'))
    expect(readFileSync(join(project, file), 'utf8').split('\n')[line - 1]).toContain(`name: ${task}`);
  expect(reported('skipped').find(({ reason }) => reason === 'download').allow).toContain(`${gatewayAddress}:`);
  expect(reported('skipped').filter(({ reason }) => reason === 'no_node')).toMatchObject([
    { detail: 'other' },
    { detail: '127.0.0.3' },
  ]);
  expect(reported('local')).toEqual([]);
});

releaseTest('with local_tasks: true, each row has its effect', async () => {
  const { rows, effects, run } = await openTable();
  const { reported } = await run(true);
  const seen = effects().join();
  expect(rows.filter(({ id }) => id !== null && !seen.includes(id))).toEqual([]);
  expect(reported('skipped').map(({ reason }) => reason)).toEqual(['no_node', 'no_node']);
  expect(
    reported('local')
      .map(({ task }) => task)
      .sort(),
  ).toEqual(rows.flatMap(({ name, reason }) => ([null, 'no_node'].includes(reason) ? [] : name)).sort());
});

releaseTest('the suggested entries let the tasks run', async () => {
  const { run } = await openTable('installed');
  const listable = ({ reported }) => reported('skipped').filter(({ reason }) => ['local', 'fetch'].includes(reason));
  const entries = listable(await run([])).map(({ allow }) => allow);
  expect(listable(await run(entries))).toEqual([]);
});
