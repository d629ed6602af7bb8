import { describe, expect, it } from 'vitest';
import { operationText } from '../../../src/ui/status.ts';

const ssh = { host: '127.0.0.1', port: 40022, user: 'dba' };

function node(name, over = {}) {
  return {
    name: name,
    outcome: 'create',
    action: 'created',
    state: 'running',
    ready: true,
    address: '10.10.10.10',
    ssh,
    accelerator: { name: 'tcg', reason: '/dev/kvm never finished' },
    warnings: [],
    repairs: [],
    ...over,
  };
}

function report(over) {
  return { operationId: 'op', status: 'complete', nodes: [], steps: [], failures: [], retained: [], ...over };
}

const started = (...names) => names.map((name) => ({ node: name, kind: 'start_vm', state: 'complete' }));

describe('operation summary', () => {
  it.each([
    ['stop_vm', 'complete'],
    ['start_vm', 'pending'],
  ])('omits the accelerator if the step %s is %s', (kind, state) => {
    const steps = [{ node: 'meta', kind, state }];
    expect(operationText('restart', report({ nodes: [node('meta')], steps }), {})).not.toContain('tcg');
  });

  it('prints an aligned row for each node, then the totals', () => {
    const nodes = [
      node('meta'),
      node('node-1', {
        action: 'none',
        address: '10.10.10.11',
        warnings: [{ reason: 'guest_setup_limited', detail: 'clock is off' }],
      }),
    ];
    expect(operationText('up', report({ nodes, steps: started('meta') }), {}).split('\n')).toEqual([
      'NODE    ACTION     STATE    READY  ADDRESS      SSH',
      'meta    created    running  yes    10.10.10.10  dba@127.0.0.1:40022',
      'node-1  unchanged  running  yes    10.10.10.11  dba@127.0.0.1:40022',
      'accelerator: tcg (/dev/kvm never finished)',
      'warning: node-1: clock is off',
      'up complete: 1 created, 1 unchanged',
    ]);
  });

  it.each(['pending', 'error'])('says what has happened to the data of a node that ends as %s', (state) => {
    const nodes = [node('db', { state }), node('web', { state }), node('queue', { action: 'restored' })];
    const steps = [
      ...['db', 'queue'].flatMap((name) =>
        ['stop_vm', 'revert_disks'].map((kind) => ({ node: name, kind, state: 'complete' })),
      ),
      { node: 'web', kind: 'revert_disks', state: 'pending' },
    ];
    const lines = operationText('snapshot restore', report({ status: 'cancelled', nodes, steps }), {}).split('\n');
    expect(lines.filter((line) => line.includes('already'))).toEqual([
      'db: already done: VM stopped, disks restored from a snapshot',
    ]);
  });

  it('reports that there was nothing to do', () => {
    const text = operationText('up', report({ operationId: null, nodes: [node('meta', { action: 'none' })] }), {});
    expect(text.split('\n').at(-1)).toBe('up: nothing to do');
  });

  it('counts failed, unstarted and completed work separately', () => {
    const nodes = [
      node('a'),
      node('b', { state: 'error', ready: false }),
      node('c', { state: 'pending', action: 'none', ssh: null }),
    ];
    const lines = operationText('up', report({ status: 'partial', nodes }), {}).split('\n');
    expect(lines.at(-1)).toBe('up partial: 1 created, 1 error, 1 pending');
    expect(lines[3]).toBe('c     -        pending  -      10.10.10.10  -');
  });

  it('counts nodes, not snapshots, after a deletion', () => {
    const nodes = ['a', 'b'].map((name) => node(name, { action: 'snapshot_deleted' }));
    const lines = operationText('snapshot delete', report({ nodes }), {}).split('\n');
    expect(lines.at(-1)).toBe('snapshot delete complete: snapshot deleted on 2 nodes');
  });

  it('lists every retained disk', () => {
    const disk = {
      diskUuid: 'd',
      node: 'node-1',
      disk: 'data',
      path: '/data',
      fs: 'ext4',
      virtualSizeBytes: 128 * 2 ** 30,
      file: 'disks/d.qcow2',
      retainedAt: '2026-01-01T00:00:00.000Z',
    };
    expect(operationText('destroy', report({ retained: [disk] }), {})).toContain(
      'retained disk: /data of node-1, 128GiB, disks/d.qcow2',
    );
  });

  it('lists the nodes by accelerator if they differ', () => {
    const nodes = [node('a'), node('b', { accelerator: { name: 'kvm', reason: 'works' } })];
    const text = operationText('up', report({ nodes, steps: started('a', 'b') }), {});
    expect(text).toContain('accelerator: tcg (/dev/kvm never finished): a');
    expect(text).toContain('accelerator: kvm (works): b');
  });
});
