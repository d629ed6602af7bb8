import { expect, test } from 'vitest';
import { retryCommands } from '../../../src/ui/outcomes.ts';
import { plainNodes } from '../engine/lab.ts';
import { savedLab, succeed } from './snapshot-lab.ts';

const manifest = plainNodes(3);

/** Each command, the command that gives it work, and a step kind that the limit applies to. */
const commands = [
  ['up', 'destroy --yes', 'set_up_guest'],
  ['reload', null, 'stop_vm'],
  ['recreate --yes', null, 'stop_vm'],
  ['resize --all', null, 'plug_cpus'],
  ['start', 'stop', 'start_vm'],
  ['stop', null, 'stop_vm'],
  ['restart', null, 'stop_vm'],
  ['resume', 'suspend', 'set_up_guest'],
  ['destroy --yes', null, 'stop_vm'],
  ['purge --yes', null, 'stop_vm'],
  ['snapshot save other', null, 'save_vm'],
  ['snapshot restore base --yes', null, 'revert_disks'],
  ['snapshot delete base --yes', null, 'delete_saved_vm'],
];

async function mostAtOnce(line, before, kind) {
  const cli = await savedLab(manifest);
  if (before !== null) await succeed(cli, before);
  if (kind === 'plug_cpus') cli.manifests.set('paddock.yml', manifest.replace('vm_cpu: 1', 'vm_cpu: 2'));
  let most = 0;
  cli.store.beforeCommit = ({ operation }) => {
    const running = operation?.steps.filter(({ action, state }) => action.kind === kind && state === 'running') ?? [];
    most = Math.max(most, running.length);
  };
  await succeed(cli, line);
  return most;
}

test.each(commands)('%s obeys --parallel', async (line, before, kind) => {
  expect(await mostAtOnce(line, before, kind)).toBe(3);
  expect(await mostAtOnce(`${line} --parallel 2`, before, kind)).toBe(2);
});

test.each([...commands.map(([line]) => line), 'suspend'])('%s rejects an invalid --parallel', async (line) => {
  const cli = await savedLab(manifest);
  for (const count of ['0', '1.5', 'many'])
    expect((await cli.run(`${line} --parallel ${count}`)).answer.reason).toBe('usage_error');
  expect(cli.host.effects).toEqual([]);
});

test('suspend obeys --parallel while it saves', async () => {
  const cli = await savedLab(manifest);
  await succeed(cli, 'suspend --parallel 1');
  const kinds = cli.host.effects.map((effect) => effect.split(' ')[0]);
  expect(kinds.filter((kind) => kind === 'save' || kind === 'terminate')).toEqual(
    Array(3).fill(['save', 'terminate']).flat(),
  );
});

test.each(['resume', 'snapshot restore base --yes'])('%s --no-wait logs in to no guest', async (line) => {
  const cli = await savedLab(manifest);
  await succeed(cli, 'suspend');
  const { nodes } = await succeed(cli, `${line} --no-wait`);
  expect(nodes).toMatchObject(Array(3).fill({ state: 'running', ready: false }));
  expect(cli.host.effects.filter((effect) => effect.startsWith('ready '))).toEqual([]);
});

test('resume cannot set the clocks without waiting for the guests', async () => {
  const cli = await savedLab(manifest);
  expect((await cli.run('resume --no-wait --set-clock')).answer.reason).toBe('usage_error');
});

test.each([
  [{ keepClock: true, wait: false, parallel: 2, yes: true }, ['--keep-clock', '--no-wait', '--parallel', '2']],
  [{ setClock: true }, ['--set-clock']],
])('a retry repeats %o', (options, flags) => {
  const report = { status: 'cancelled', nodes: [], steps: [], failures: [] };
  expect(retryCommands('resume', report, { arguments: [], options })).toEqual([['resume', ...flags]]);
});
