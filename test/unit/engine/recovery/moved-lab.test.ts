import { describe, expect, test } from 'vitest';
import { evaluateEvidence, type Observations } from '../../../../src/core/recovery/evidence.ts';
import type { Approver } from '../../../../src/ports/host.ts';
import { lab, twoNodes } from '../lab.ts';
import { modelCli, type ModelCli } from '../../cli/model-cli.ts';

const nothing: Omit<Observations, 'recorded'> = {
  qmp: 'no_listener',
  qmpDetail: '',
  paused: false,
  search: { kind: 'none' },
  imageLock: 'free',
};

/** The new machine, which cannot inspect processes started before the move. */
interface Elsewhere {
  readonly cli: ModelCli;
  /** The observation that this machine makes of every VM. */
  readonly seen: { now: Partial<Observations> };
  readonly asked: string[];
}

/** Creates a two-node lab, runs `before`, and moves the lab directory to another machine. */
async function movedAfter(before: string | null): Promise<Elsewhere> {
  const it = lab();
  const first = modelCli(it);
  first.manifests.set('paddock.yml', twoNodes);
  expect((await first.run('up')).exit).toBe(0);
  if (before !== null) expect((await first.run(before)).exit).toBe(0);
  it.host.vms.clear();
  const seen: Elsewhere['seen'] = { now: {} };
  const asked: string[] = [];
  const { hypervisor } = it.ports;
  const observe: typeof hypervisor.observe = (target) =>
    it.host.vms.has(target.uuid)
      ? hypervisor.observe(target)
      : Promise.resolve(
          evaluateEvidence({
            ...nothing,
            recorded: { kind: target.process === null ? 'none' : 'other_machine' },
            ...seen.now,
          }),
        );
  const confirm: Approver['confirm'] = ({ lines }) => {
    asked.push(...lines);
    return Promise.resolve({ kind: 'no_terminal' });
  };
  const ports = { ...it.ports, approver: { confirm }, hypervisor: { ...hypervisor, observe } };
  const cli = modelCli({ ...it, ports });
  cli.manifests.set('paddock.yml', twoNodes);
  return { cli, seen, asked };
}

const powerOf = ({ cli }: Elsewhere, name: string) => {
  const record = cli.state()?.nodes[name];
  return record === undefined ? null : record.vm.outputs['power'];
};

describe('a lab that was stopped before its directory was moved', () => {
  test.each(['up', 'start', 'restart', 'recreate --yes', 'destroy --yes', 'purge --yes'])('%s', async (line) => {
    const { cli } = await movedAfter('stop');
    expect(await cli.run(line)).toMatchObject({ exit: 0 });
  });

  test('is reported as stopped, and stop does nothing', async () => {
    const { cli } = await movedAfter('stop');
    const { answer } = await cli.run('status');
    expect(answer.nodes).toMatchObject([{ observed: 'stopped' }, { observed: 'stopped' }]);
    const before = cli.store.history.length;
    expect((await cli.run('stop')).exit).toBe(0);
    expect(cli.store.history).toHaveLength(before);
  });

  test.each(['up', 'destroy --yes', 'purge --yes'])(
    '%s starts no operation while its disks are locked',
    async (line) => {
      const { cli, seen } = await movedAfter('stop');
      seen.now = { imageLock: 'held' };
      const before = cli.store.history.at(-1)?.nodes;
      expect(await cli.run(line)).toMatchObject({ exit: 7, answer: { reason: 'evidence_unknown', next: [] } });
      expect(cli.store.history.at(-1)?.nodes).toEqual(before);
    },
  );
});

describe('a lab with a VM that died with its previous host', () => {
  const refused = [
    'up',
    'start',
    'restart',
    'reload',
    'stop',
    'stop --force node-1',
    'recreate --yes',
    'destroy --yes',
  ];

  test.each([...refused, 'destroy', 'destroy --dry-run', 'purge --yes', 'purge'])(
    '%s is refused with a suggestion before any commit or prompt',
    async (line) => {
      const { cli, asked } = await movedAfter('stop meta');
      const before = cli.store.history.at(-1);
      expect(await cli.run(line)).toMatchObject({
        exit: 7,
        answer: { reason: 'evidence_unknown', next: ['paddock recover --accept node-1'] },
      });
      const { nodes, operation } = cli.state() ?? {};
      expect({ nodes, operation }).toEqual({ nodes: before?.nodes, operation: null });
      expect(asked).toEqual([]);
    },
  );

  test('shows the evidence, prompts, and continues after confirmation', async () => {
    const moved = await movedAfter('stop meta');
    const { cli, asked } = moved;
    const next = 'paddock recover --accept --yes node-1';
    expect(await cli.run('recover --accept node-1')).toMatchObject({
      exit: 2,
      answer: { reason: 'confirmation_required', next: [next] },
    });
    expect(asked[0]).toMatch(/^node node-1: its VM \(UUID .*\) ran as pid \d+; it was started on another machine$/u);
    expect(await cli.run('recover --accept --dry-run')).toMatchObject({ answer: { accepted: [{ node: 'node-1' }] } });
    expect(powerOf(moved, 'node-1')).toBe('running');
    expect(await cli.run(next)).toMatchObject({ exit: 0, answer: { accepted: [{ node: 'node-1' }] } });
    expect(powerOf(moved, 'node-1')).toBe('stopped');
    expect(cli.state()?.events.at(-1)).toMatchObject({ kind: 'vm.accepted', node: 'node-1' });
    expect(await cli.run('recover --accept')).toMatchObject({ exit: 0, answer: { accepted: [] } });
    expect((await cli.run('up')).exit).toBe(0);
  });

  test.each<[string, Partial<Observations>]>([
    ['its disk is locked', { imageLock: 'held' }],
    ['a listener does not answer', { qmp: 'silent' }],
    ['a process has its UUID', { search: { kind: 'other_home', pid: 9, home: null } }],
  ])('confirmation has no effect when %s', async (_, now) => {
    const { cli, seen } = await movedAfter('stop meta');
    seen.now = now;
    const before = cli.store.history.length;
    expect(await cli.run('recover --accept --yes')).toMatchObject({ exit: 7, answer: { reason: 'evidence_unknown' } });
    expect((await cli.run('up')).answer.next).not.toContain('paddock recover --accept node-1');
    expect(cli.store.history).toHaveLength(before);
  });

  test('confirmation has no effect when the monitor responds', async () => {
    const { cli, seen } = await movedAfter('stop meta');
    seen.now = { qmp: 'ours' };
    expect(await cli.run('recover --accept --yes node-1')).toMatchObject({
      exit: 4,
      answer: { reason: 'vm_runs', next: ['paddock stop node-1'] },
    });
  });
});

test.each<['force' | null, readonly string[]]>([
  ['force', ['paddock stop --force node-1']],
  [null, []],
])('a failed forced stop is suggested again only if it can help: %s', async (remedy, next) => {
  const it = lab();
  const cli = modelCli(it);
  cli.manifests.set('paddock.yml', twoNodes);
  await cli.run('up');
  it.host.failing.set('stop node-1', [{ reason: 'stop_unconfirmed', node: 'node-1', detail: 'silent', remedy }]);
  expect(await cli.run('stop --force node-1')).toMatchObject({ exit: 7, answer: { next } });
});
