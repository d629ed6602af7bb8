import { describe, expect, test, vi } from 'vitest';
import { commands } from '../../../src/cli/command-table.ts';
import { specs } from '../../../src/operations/specs.ts';
import { twoNodes } from '../engine/lab.ts';
import { cliAfter } from './model-cli.ts';
import { runSuccessfully } from './retained-disk.ts';
import { savedLab, succeed } from './snapshot-lab.ts';

/** `BACKUP` stands for the snapshot that `disk restore` has taken. */
const cases = [
  { name: 'recreate', args: 'meta', wrong: 'absent' },
  { name: 'recreate', args: '--delete-persistent', wrong: '--delete-persistent --expect-plan 0000' },
  { name: 'recreate', args: '--cache', wrong: '--cache -f absent.yml' },
  { name: 'destroy', args: 'meta', wrong: 'absent' },
  { name: 'purge', args: '', wrong: '--expect-plan 0000' },
  { name: 'snapshot restore', args: 'base', wrong: 'absent' },
  { name: 'snapshot restore', args: 'base node-1 --disk-only', wrong: 'base absent' },
  { name: 'snapshot delete', args: 'base', wrong: 'absent' },
  { name: 'disk restore', args: 'meta /data base', wrong: 'meta /data absent', before: ['stop meta'] },
  { name: 'disk import', args: 'meta /data disk.qcow2', wrong: 'node-1 / disk.qcow2', before: ['stop meta'] },
  { name: 'disk delete', args: 'meta /data', wrong: 'meta /absent', before: ['destroy meta --yes'] },
  {
    name: 'disk delete-snapshot',
    args: 'meta /data BACKUP',
    wrong: 'meta /data base',
    before: ['stop meta', 'disk restore meta /data base --yes'],
  },
];

/** Taking the lock is a commit, so it shows in `commits`. */
const observe = ({ store, host }) =>
  structuredClone({ commits: store.history.length, files: host.files, vms: host.vms, effects: host.effects });

async function runDry(cli, line) {
  const before = observe(cli);
  const result = await cli.run(`${line} --dry-run`);
  expect(observe(cli), line).toEqual(before);
  return result;
}

test('every command that discards data has --dry-run and a case', () => {
  const discarding = commands.filter(({ name }) => specs[name].discards);
  expect(new Set(cases.map(({ name }) => name))).toEqual(new Set(discarding.map(({ name }) => name)));
  const others = commands.filter(({ name }) => ['image rm', 'image prune', 'stop'].includes(name));
  for (const { name, options } of [...discarding, ...others])
    expect(
      options.map(({ flags }) => flags),
      name,
    ).toContain('--dry-run');
});

describe.each(cases)('$name $args --dry-run', ({ name, args, wrong, before = [] }) => {
  async function prepare() {
    const cli = await savedLab();
    await runSuccessfully(cli, ...before);
    const backup = /paddock-[a-z-]+-\d{8}T\d{6}Z/.exec(JSON.stringify(await succeed(cli, 'disk list')))?.[0];
    return { cli, line: `${name} ${args.replace('BACKUP', backup)}` };
  }

  test('changes nothing, even with --yes, and lists what the prompt lists', async () => {
    const { cli, line } = await prepare();
    const confirm = vi.spyOn(cli.ports.approver, 'confirm');
    const dry = await runDry(cli, line);
    expect(dry).toMatchObject({ exit: 0, answer: { command: name } });
    expect((await runDry(cli, `${line} --yes`)).exit).toBe(0);
    expect(confirm).not.toHaveBeenCalled();

    const unchanged = observe(cli);
    await succeed(cli, line);
    expect(observe(cli)).not.toEqual(unchanged);
    const [[{ lines }]] = confirm.mock.calls;
    expect(lines).not.toEqual([]);
    // These two keep their released document.
    if (name === 'destroy' || name === 'purge') expect(dry.answer.planHash).toEqual(expect.any(String));
    else expect(dry.answer).toEqual({ dryRun: true, command: name, lines });
  });

  test('fails as the command does', async () => {
    const { cli } = await prepare();
    const dry = await runDry(cli, `${name} ${wrong}`);
    expect(dry.exit).not.toBe(0);
    expect(dry).toEqual(await cli.run(`${name} ${wrong} --yes`));
  });

  test('does not recover an interrupted command', async () => {
    const { cli, line } = await prepare();
    await cli.killedAt('stop node-1', 6);
    expect(cli.state().operation).not.toBeNull();
    await runDry(cli, `${line} --yes`);
  });
});

describe('stop --dry-run', () => {
  const linesOf = async (cli, line) => (await runDry(cli, line)).answer.lines;

  test('lists what each node would lose', async () => {
    const cli = await savedLab();
    await succeed(cli, 'suspend meta');
    expect(await linesOf(cli, 'stop --force')).toEqual([
      'node meta (10.10.10.10) loses its suspended memory',
      'node node-1 (10.10.10.11) ends at once and loses its unwritten data',
    ]);
    expect(await linesOf(cli, 'stop')).toEqual([
      'node meta (10.10.10.10) stays suspended',
      'node node-1 (10.10.10.11) shuts down',
    ]);
    await succeed(cli, 'stop node-1');
    expect((await runDry(cli, 'stop --force node-1')).answer).toEqual({ dryRun: true, command: 'stop', lines: [] });
  });

  test('reports no loss for a VM that has already ended', async () => {
    const cli = await savedLab();
    cli.host.vms.clear();
    expect(await linesOf(cli, 'stop --force meta')).toEqual([
      'node meta (10.10.10.10) is cleaned up, as its VM has already ended',
    ]);
  });

  test('fails as the command does', async () => {
    const cli = await savedLab();
    const dry = await runDry(cli, 'stop absent');
    expect(dry.exit).not.toBe(0);
    expect(dry).toEqual(await cli.run('stop absent'));
  });

  test('does not recover an interrupted command', async () => {
    const cli = await savedLab();
    await cli.killedAt('stop node-1', 6);
    expect((await runDry(cli, 'stop --force')).exit).toBe(0);
    expect(cli.state().operation).not.toBeNull();
  });
});

test('recreate --dry-run fetches no image', async () => {
  const cli = await savedLab();
  cli.manifests.set(
    'paddock.yml',
    twoNodes.replace('local-mini', 'local-debian').replace('vm_disk: 1GiB', 'vm_disk: 8GiB'),
  );
  const ensure = vi.spyOn(cli.ports.images, 'ensure');
  expect(await runDry(cli, 'recreate --yes')).toMatchObject({ exit: 0, stderr: '' });
  expect(ensure).not.toHaveBeenCalled();
  await succeed(cli, 'recreate --yes');
  expect(ensure).toHaveBeenCalled();
});

test('recreate --dry-run creates no lab', async () => {
  const cli = await cliAfter(twoNodes);
  expect(await runDry(cli, 'recreate --yes')).toMatchObject({ exit: 0, stderr: '' });
  expect(cli.state()).toBeNull();
});
