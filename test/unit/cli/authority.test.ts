import { beforeAll, describe, expect, test } from 'vitest';
import type { NodeName } from '../../../src/core/base/primitives.ts';
import { markDestroying } from '../../../src/core/state/nodes.ts';
import { cliAfter, copyOf, type JsonOutput, type ModelCli, type ModelCliResult } from './model-cli.ts';

const manifest = `all:
  vars: { vm_image: local-mini, vm_cpu: 1, vm_mem: 256MiB, vm_disk: 2GiB, vm_disks: [] }
  hosts:
    10.10.10.10: { nodename: meta }
    10.10.10.11: { nodename: node-1, vm_disks: [{ path: /data, size: 1GiB, persistent: true }] }
`;

/** Manifest edits that produce each outcome for node-1 or a new node-2. */
const edits: { readonly [outcome: string]: readonly [from: string | RegExp, to: string] } = {
  create: [/$/u, '    10.10.10.12: { nodename: node-2 }\n'],
  resize: ['nodename: node-1', 'nodename: node-1, vm_cpu: 2'],
  recreate: ['nodename: node-1', 'nodename: node-1, vm_image: local-other'],
  missing: [/ *10\.10\.10\.11.*\n/u, ''],
  'envelope-drift': [/^all:\n {2}vars: \{/u, 'all:\n  vars: { node_admin_username: ops,'],
};

interface Refused {
  readonly line: string;
  readonly outcome: keyof typeof edits;
  readonly reason: string;
  readonly nodes: readonly string[];
  /** Commands that resolve the refusal when run in order, including any confirmation flag. */
  readonly next: readonly string[];
}

const both = ['meta', 'node-1'];
const one = ['node-1'];
const cell = (
  line: string,
  [outcome, reason, nodes, next]: readonly [string, string, readonly string[], readonly string[]],
): Refused => ({ line, outcome, reason, nodes, next });

const resizeRow = ['resize', 'resize_required', one, ['paddock resize node-1']] as const;
const recreateRow = ['recreate', 'recreate_required', one, ['paddock recreate node-1']] as const;
const missingRow = ['missing', 'nodes_removed', one, ['paddock destroy node-1']] as const;
const notCreated = ['create', 'not_created', ['node-2'], ['paddock up node-2']] as const;
const drift = ['envelope-drift', 'envelope_changed', both, ['paddock recreate']] as const;
const driftOne = ['envelope-drift', 'envelope_changed', one, ['paddock recreate']] as const;

const cells: readonly Refused[] = [
  ...[resizeRow, recreateRow, missingRow, drift].map((row) => cell('up', row)),
  ...[resizeRow, recreateRow, missingRow, driftOne].map((row) => cell('up node-1', row)),
  ...[notCreated, resizeRow, recreateRow, missingRow, drift].map((row) => cell('reload', row)),
  ...[resizeRow, recreateRow, missingRow, driftOne].map((row) => cell('reload node-1', row)),
  cell('reload node-2', notCreated),
  ...[notCreated, recreateRow, missingRow, drift].map((row) => cell('resize --all', row)),
  ...[recreateRow, missingRow, driftOne].map((row) => cell('resize node-1', row)),
  cell('resize node-2', notCreated),
  cell('recreate node-2 --yes', notCreated),
  cell('recreate node-1 --yes', missingRow),
  cell('recreate node-1 --yes', ['envelope-drift', 'whole_recreate_required', one, ['paddock recreate']]),
  cell('recreate --yes', missingRow),
];

let whole: ModelCli;

beforeAll(async () => {
  whole = await cliAfter(manifest, 'up');
});

/** The state that a refused command must not change. */
const footprint = (cli: ModelCli): unknown => ({
  effects: [...cli.host.effects],
  commits: cli.store.history.length,
  files: new Map(cli.host.files),
  vms: new Map(cli.host.vms),
});

async function runAdvice(cli: ModelCli, lines: readonly string[]): Promise<void> {
  for (const line of lines) {
    const asks = /^paddock (?:destroy|recreate)\b/u.test(line);
    const ended = await cli.run(asks ? `${line} --yes` : line);
    expect(ended, line).toMatchObject({ exit: 0 });
  }
}

describe('authority table refusals change nothing and suggest a working fix', () => {
  test.each(cells)('$line when it is $outcome: $reason', async (row) => {
    const cli = await copyOf(whole);
    const [from, to] = edits[row.outcome] ?? ['', ''];
    const edited = manifest.replace(from, to);
    expect(edited).not.toBe(manifest);
    cli.manifests.set('paddock.yml', edited);
    const before = footprint(cli);
    const refused = await cli.run(row.line);
    expect(refused).toMatchObject({ exit: 4, answer: { error: 'conflict', reason: row.reason, next: row.next } });
    expect(refused.answer.nodes).toEqual(row.nodes);
    // Scripts may pass --yes to any command. It only answers the confirmation prompt.
    if (!row.line.includes('--yes')) {
      const insisted = await cli.run(`${row.line} --yes`);
      expect(insisted).toMatchObject({ exit: 4, answer: { reason: row.reason, next: row.next } });
    }
    expect(footprint(cli)).toEqual(before);
    await runAdvice(cli, row.next);
    const again = await cli.run(row.line);
    const gone = row.outcome === 'missing' && row.line.includes('node-1');
    expect(again).toMatchObject(gone ? { exit: 2, answer: { reason: 'unknown_node' } } : { exit: 0 });
    expect(reasonsIn(again.answer)).not.toContain(row.reason);
  });
});

function reasonsIn(answer: JsonOutput): readonly string[] {
  return answer.failures?.map(({ reason }) => reason) ?? [];
}

describe('changes that a manifest alone cannot authorize', () => {
  const protectedLab = manifest.replace('nodename: node-1', 'nodename: node-1, vm_protect: true');
  const withoutIt = manifest.replace(/ *10\.10\.10\.11.*\n/u, '');
  const deadly = [
    'destroy --yes',
    'destroy node-1 --yes',
    'destroy --yes --delete-persistent',
    'destroy --yes --purge',
    'purge --yes',
    'recreate --yes',
    'recreate node-1 --yes',
  ];

  test.each(deadly)('a protected node survives %s, also when the manifest does not name it', async (line) => {
    const cli = await copyOf(whole);
    cli.manifests.set('paddock.yml', protectedLab);
    expect((await cli.run('up')).exit).toBe(0);
    for (const text of [protectedLab, withoutIt, null]) {
      if (text === null) cli.manifests.delete('paddock.yml');
      else cli.manifests.set('paddock.yml', text);
      const before = footprint(cli);
      const refused: ModelCliResult = await cli.run(line);
      expect(refused.exit).toBe(4);
      expect(['node_protected', 'nodes_removed']).toContain(refused.answer.reason);
      expect(footprint(cli)).toEqual(before);
    }
  });

  test('a node can be destroyed once up has removed its protection', async () => {
    const cli = await copyOf(whole);
    cli.manifests.set('paddock.yml', protectedLab);
    expect((await cli.run('up')).exit).toBe(0);
    cli.manifests.set('paddock.yml', manifest);
    expect((await cli.run('destroy node-1 --yes')).exit).toBe(4);
    expect((await cli.run('up')).exit).toBe(0);
    expect((await cli.run('destroy node-1 --yes')).exit).toBe(0);
  });
});

describe('incomplete instances', () => {
  async function broken(phase: 'creating' | 'destroying'): Promise<ModelCli> {
    const cli = await copyOf(whole);
    const fault = [{ reason: 'stop_unconfirmed', node: 'node-2', detail: 'silent', remedy: 'force' }] as const;
    cli.manifests.set('paddock.yml', manifest.replace(/$/u, edits['create']?.[1] ?? ''));
    if (phase === 'creating') cli.host.failing.set('launch node-2', fault);
    expect((await cli.run('up')).exit).toBe(phase === 'creating' ? 5 : 0);
    if (phase === 'destroying') {
      // The state left by a command that was killed before it removed anything.
      const state = cli.state();
      if (state !== null) await cli.store.commit(state, markDestroying(state, 'node-2' as NodeName));
    }
    expect(cli.state()?.nodes['node-2']?.phase).toBe(phase);
    return cli;
  }

  test.each([
    ['start node-2', 'creating', 'not_created', 'paddock up node-2'],
    ['restart node-2', 'creating', 'not_created', 'paddock up node-2'],
    ['start node-2', 'destroying', 'destruction_unfinished', 'paddock destroy node-2'],
    ['restart node-2', 'destroying', 'destruction_unfinished', 'paddock destroy node-2'],
    ['up', 'destroying', 'destruction_unfinished', 'paddock destroy node-2'],
    ['reload', 'destroying', 'destruction_unfinished', 'paddock destroy node-2'],
  ] as const)('%s, %s: %s', async (line, phase, reason, next) => {
    const cli = await broken(phase);
    const before = footprint(cli);
    const refused = await cli.run(line);
    expect(refused).toMatchObject({ exit: 4, answer: { reason, nodes: ['node-2'], next: [next] } });
    expect(footprint(cli)).toEqual(before);
    await runAdvice(cli, refused.answer.next ?? []);
    expect(reasonsIn((await cli.run(line)).answer)).not.toContain(reason);
  });

  test.each(['running', 'paused', 'stopped'] as const)(
    'status suggests only the command that finishes an interrupted destroy: %s',
    async (observed) => {
      const cli = await broken('destroying');
      for (const [uuid, vm] of cli.host.vms) {
        if (uuid !== cli.state()?.nodes['node-2']?.uuid) continue;
        if (observed === 'stopped') cli.host.vms.delete(uuid);
        else vm.state = observed;
      }
      expect((await cli.run('status node-2')).answer.nodes).toMatchObject([
        {
          observed,
          reason: null,
          warnings: ['destroy is incomplete: paddock destroy node-2 finishes it'],
        },
      ]);
      if (observed === 'paused') {
        const next = ['paddock status node-2', 'paddock destroy node-2'];
        expect(await cli.run('exec node-2 true')).toMatchObject({ answer: { reason: 'vm_paused', next } });
      }
      expect((await cli.run('destroy node-2 --yes')).exit).toBe(0);
    },
  );
});
