// A lab directory overrides the name of another lab, and a command has steps to run.
import { expect, test } from 'vitest';
import { composeWriteGuard } from '../../../../src/api/compose.ts';
import { lab, reasonsOf, valueOf } from '../lab.ts';
import { apply, withSteps } from './steps-lab.ts';

const first = withSteps(['name: a, run: one']);
const extended = withSteps(['name: a, run: one', 'name: wipe, run: two']);

async function labNamedOtherwise({ selectsOriginal }) {
  const it = lab();
  valueOf(await apply(it.ports, first));
  it.host.steps.runs.length = 0;
  const ignored = { name: 'trial', nameFrom: '--lab', home: '/h', homeFrom: 'PADDOCK_HOME', selectsOriginal };
  const selected = { name: 'web', home: '/h', project: null, selectedBy: 'home', manifest: null, ignored };
  const writeGuard = composeWriteGuard(it.ports, { selected, env: {}, cwd: null, home: null });
  return { ...it, ports: { ...it.ports, writeGuard } };
}

test.each(['up', 'reload'])('%s changes nothing on the original if it would run a step', async (command) => {
  const { ports, host, store } = await labNamedOtherwise({ selectsOriginal: true });
  const versions = store.history.length;
  expect(reasonsOf(await apply(ports, extended, { command }))).toEqual(['lab_ambiguous']);
  expect(store.history).toHaveLength(versions);
  expect(valueOf(await apply(ports, first, { command })).status).toBe('complete');
  expect(valueOf(await apply(ports, extended, { command, provision: false })).status).toBe('complete');
  expect(host.steps.runs).toEqual([]);
});

test('steps run if the directory is not that of the original', async () => {
  const { ports, host } = await labNamedOtherwise({ selectsOriginal: false });
  expect(valueOf(await apply(ports, extended)).status).toBe('complete');
  expect(host.steps.runs).toEqual(['meta wipe', 'db-1 wipe']);
});
