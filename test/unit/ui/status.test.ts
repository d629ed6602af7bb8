import { describe, expect, it } from 'vitest';
import { statusText } from '../../../src/ui/status.ts';
import { onTerminal } from './terminal.ts';

const gone = { kind: 'not_running', why: 'process_gone', qmp: 'no_listener', process: 'absent' };

function node(over = {}) {
  return {
    name: 'meta',
    address: '10.10.10.10',
    recorded: 'running',
    observed: 'running',
    ended: null,
    reason: null,
    evidence: gone,
    accelerator: null,
    cpus: 2,
    memoryBytes: 4 * 2 ** 30,
    image: 'local-mini:stable',
    ssh: { host: '127.0.0.1', port: 40022, user: 'dba' },
    ports: [],
    shares: [],
    pid: 4711,
    resize: null,
    guest: null,
    warnings: [],
    ...over,
  };
}

const lab = {
  id: '0b7c',
  createdAt: '2026-01-01T00:00:00.000Z',
  subnet: '10.10.10.0/24',
  user: 'dba',
  control: 'meta',
};

function report(over) {
  return { deployment: lab, note: null, nodes: [], retained: [], unregistered: [], unregisteredDisks: [], ...over };
}

const carried = { file: null, home: '/srv/lab' };

describe('status text', () => {
  it('reports an empty lab', () => {
    expect(statusText(report({ deployment: null }), carried)).toBe('the lab has no nodes');
  });

  it('lists the retained disks of a destroyed lab', () => {
    const retained = [{ node: 'meta', path: '/data', virtualSizeBytes: 2 ** 30, file: 'data.qcow2' }];
    expect(statusText(report({ deployment: null, retained }), carried)).toBe(
      'the lab has no nodes\nretained disk: /data of meta, 1GiB, data.qcow2',
    );
  });

  it('lists the shares of a node', () => {
    const nodes = [node({ shares: [{ host: '/work/src', guest: '/src', readonly: true }] })];
    expect(statusText(report({ nodes }), carried)).toContain('meta: shares /work/src at /src, read-only');
  });

  it('orders nodes by address', () => {
    const nodes = [node(), node({ name: 'web', address: '10.10.10.9' })];
    expect(statusText(report({ nodes }), carried)).toMatch(/^web .*\nmeta /m);
  });

  it('prints a table below the lab heading', () => {
    expect(statusText(report({ nodes: [node()] }), carried).split('\n')).toEqual([
      'subnet 10.10.10.0/24, user dba, control node meta, ID 0b7c',
      'NODE  ADDRESS      STATE    CPU  MEMORY  SSH     PID   IMAGE',
      'meta  10.10.10.10  running  2    4GiB    :40022  4711  local-mini:stable',
    ]);
  });

  it.each(['meta', 'pg-test-1', 'n'.repeat(63)])('fits 80 columns and omits nothing for node %s', (name) => {
    const image = 'local-debian-with-extensions:stable';
    const ports = Array.from({ length: 50 }, (_, index) => `127.0.0.1:${8000 + index}:${80 + index}`);
    const long = 'a long message '.repeat(12).trim();
    const nodes = [
      node({
        name: name,
        image,
        ports,
        pid: 4194304,
        reason: long,
        warnings: [{ reason: 'guest_setup_limited', detail: long }],
      }),
    ];
    const text = onTerminal(statusText(report({ note: long, nodes }), { ...carried, columns: 80 }));
    expect(text.split('\n').filter((line) => line.length > 80)).toEqual([]);
    for (const value of [name, image, '4194304', ':40022', '127.0.0.1:8000-8049:80-129']) expect(text).toContain(value);
  });

  it('shows the stored and observed status with a reason if they differ', () => {
    const text = statusText(
      report({ nodes: [node({ observed: 'stopped', pid: null, reason: 'its process is gone' })] }),
      carried,
    );
    expect(text).toContain('stopped (recorded running)');
    expect(text).toContain('meta: its process is gone');
  });

  it('prints a note first and lists unknown directories', () => {
    const lines = statusText(
      report({
        note: 'up was interrupted',
        unregistered: [{ folder: 'nodes/x-1', made: null, pids: [], misplaced: null, untold: null }],
      }),
      carried,
    ).split('\n');
    expect(lines[0]).toBe('note: up was interrupted');
    expect(lines.at(-1)).toBe("unknown directory: nodes/x-1 is not in the lab's state");
  });

  it('shows the requested sizes, observed sizes and next command for an unfinished resize', () => {
    const sizes = [{ path: 'vm_cpu', asked: 3, seen: 2 }];
    const text = statusText(report({ nodes: [node({ resize: { sizes, next: ['resize', 'meta'] } })] }), carried);
    expect(text.split('\n').slice(-2)).toEqual([
      'meta: resize is partly applied: vm_cpu 3 requested, 2 observed',
      '  next: paddock --home /srv/lab resize meta',
    ]);
  });

  it('reports an unfinished resize even if all sizes match', () => {
    const sizes = [
      { path: 'vm_cpu', asked: 3, seen: 3 },
      { path: 'vm_mem', asked: '2GiB', seen: '2GiB' },
    ];
    const text = statusText(report({ nodes: [node({ resize: { sizes, next: ['resize', 'meta'] } })] }), carried);
    expect(onTerminal(text).split('\n').slice(-3)).toEqual([
      'meta: resize is partly applied: vm_cpu 3 requested, 3 observed; vm_mem 2GiB',
      '  requested, 2GiB observed; the sizes match, but the resize did not finish',
      '  next: paddock --home /srv/lab resize meta',
    ]);
  });

  it.each([
    [{ clockAheadSeconds: 0 }, 'meta: guest is reachable, clock is in sync'],
    [{ clockAheadSeconds: -2 }, 'meta: guest is reachable, clock was 2 s behind'],
    [
      { clockAheadSeconds: -60, clockMoved: true },
      'meta: guest is reachable, clock was 60 s behind and has been corrected',
    ],
    [{ clockAheadSeconds: 60 }, 'meta: guest is reachable, clock was 60 s ahead and could not be corrected'],
    [{ answers: false, problem: 'no route', clockAheadSeconds: null }, 'warning: meta: guest is unreachable: no route'],
    [{ undone: [{ reason: 'guest_setup_limited', detail: '/data is gone' }] }, 'warning: meta: /data is gone'],
  ])('shows the guest response: %j', (changes, line) => {
    const right = { answers: true, problem: null, clockAheadSeconds: 0, clockMoved: false, undone: [] };
    const guest = { ...right, ...changes };
    expect(
      statusText(report({ nodes: [node({ guest })] }), carried)
        .split('\n')
        .at(-1),
    ).toBe(line);
  });
});
