import { createHash } from 'node:crypto';
import stringify from 'fast-json-stable-stringify';
import { describe, expect, it } from 'vitest';
import { stateFormat } from '../../../../src/core/migrations/state.ts';
import { decodeStateFile, stateJson } from '../../../../src/core/state/serialize.ts';
import { encodeStateFile } from '../../../fakes/state-file.ts';
import { toStored } from '../../../../src/core/state/stored-format.ts';
import { at, modelDocument, modelOperation, testUuid } from '../../../fakes/model-document.ts';

const sha256 = (text) => createHash('sha256').update(text).digest('hex');

function read(text, version = 1) {
  return decodeStateFile(text, { version, sha256 });
}

/** Wraps any content with a valid checksum, as a bug or a manual edit could. */
function sealed(change) {
  const fields = JSON.parse(JSON.stringify(toStored(state)));
  const json = change(fields) ?? JSON.stringify(fields);
  return `{"checksum":"${sha256(json)}",${json.slice(1)}\n`;
}

const state = {
  ...modelDocument(2),
  version: 1,
  retained: [
    {
      diskUuid: testUuid(5),
      node: 'old',
      disk: 'data',
      path: '/data',
      fs: 'xfs',
      virtualSizeBytes: 1,
      file: `disks/${testUuid(5)}.qcow2`,
      retainedAt: at,
    },
  ],
  events: [{ key: 'k', at, kind: 'note', node: null, operationId: testUuid(1), text: 'an été "quoted" \u2028' }],
};
describe('a state file', () => {
  it('round-trips through serialization', () => {
    expect(read(encodeStateFile(state, sha256))).toEqual({ kind: 'good', state, schema: stateFormat.current });
  });

  it('has the same text regardless of field order', () => {
    const reversed = Object.fromEntries(Object.entries(state).reverse());
    expect(encodeStateFile(reversed, sha256)).toBe(encodeStateFile(state, sha256));
  });

  it('has the canonical text after each change, although it reuses the text of unchanged records', () => {
    const [name, node] = Object.entries(state.nodes)[0];
    const changes = [
      {},
      { nodes: { ...state.nodes, [name]: { ...node, sshPort: 4242 } } },
      { events: [...state.events, ...state.events], retained: [] },
      { lab: null, operation: modelOperation([]) },
    ];
    for (const change of changes) {
      const next = { ...state, ...change };
      expect(stateJson(next)).toBe(stringify(toStored(next)));
    }
  });

  it('is one line', () => {
    expect(encodeStateFile(state, sha256).split('\n')).toHaveLength(2);
  });

  it('is not written if it would fail to parse', () => {
    const broken = { ...state, version: Number.NaN };
    expect(() => encodeStateFile(broken, sha256)).toThrow('state.version: is not a whole number from 1');
  });

  it.each([
    ['a list', '[]', 'is not a JSON object'],
    ['null', 'null', 'is not a JSON object'],
    ['no checksum', JSON.stringify(toStored(state)), 'has no checksum'],
    ['another checksum', encodeStateFile(state, sha256).replace(/"checksum":"./, '"checksum":"g'), 'has no checksum'],
    ['a changed byte', encodeStateFile(state, sha256).replace('été', 'ete'), 'the checksum does not match'],
    [
      'a field twice',
      sealed(() => `{"schema":1,${JSON.stringify(toStored(state)).slice(1)}`).replace('"schema":1', '"schema":0'),
      'the checksum does not match',
    ],
  ])('is damaged by %s', (_, text, problem) => {
    expect(read(text)).toEqual({ kind: 'damaged', problem });
  });

  it('is damaged if stored under a different version number', () => {
    expect(read(encodeStateFile(state, sha256), 2)).toEqual({ kind: 'damaged', problem: 'holds version 1' });
  });

  it('reports a newer schema before any other problem', () => {
    expect(read('{"schema":999,"writtenBy":"3.0.0","moved":true}')).toEqual({ kind: 'newer', writtenBy: '3.0.0' });
  });
});

/** Sets the value at a dotted path. JSON omits an undefined value. */
function withValue(path, value) {
  return sealed((fields) => {
    const keys = path.split('.');
    keys.slice(0, -1).reduce((parent, key) => parent[key], fields)[keys.at(-1)] = value;
  });
}

describe('a state file with a valid checksum', () => {
  const { meta } = toStored(state).nodes;
  const action = 'operation.steps.0.action';

  it.each([
    ['events.0.extra', 1, 'state.events[0]: has the unknown field "extra"'],
    ['nodes.meta.guest', undefined, 'state.nodes.meta: has no guest'],
    ['nodes.meta.sshPort', '22', 'state.nodes.meta.sshPort: is not a whole number from 1'],
    ['nodes.meta.spec.cpus', 1.5, 'state.nodes.meta.spec.cpus: is not a whole number from 1'],
    ['nodes.meta.life', 'dead', 'state.nodes.meta.life: is not one of creating, committed, destroying, destroyed'],
    ['nodes.meta.life', 'toString', 'state.nodes.meta.life: is not one of creating, committed, destroying, destroyed'],
    ['nodes.meta.folder', 'nodes/../../etc', 'state.nodes.meta.folder: is not a path inside the lab directory'],
    ['retained.0.file', '/etc/passwd', 'state.retained[0].file: is not a path inside the lab directory'],
    // A signal to pid 0 would reach a process group.
    ['fence.owner.identity.pid', 0, 'state.fence.owner.identity.pid: is not a whole number from 1'],
    [`${action}.kind`, 'format_host', 'state.operation.steps[0].action.kind: is not known'],
    [`${action}.kind`, 'constructor', 'state.operation.steps[0].action.kind: is not known'],
    ['operation.steps.2.action.diskUuid', undefined, 'state.operation.steps[2].action: has no diskUuid'],
    ['operation.command', 'format', 'state.operation.command: is not one of'],
    ['nodes.other', meta, 'state.nodes.other: holds meta'],
    ['nodes.a_b', meta, 'state.nodes: has the unknown field "a_b"'],
    ['nodes', [], 'state.nodes: is not an object'],
    ['events', {}, 'state.events: is not a list'],
    ['nodes.meta.parts.0.outputs', { a: [] }, 'state.nodes.meta.parts[0].outputs.a: is not a plain value'],
  ])('is damaged by a wrong %s (%#)', (path, value, problem) => {
    expect(read(withValue(path, value))).toMatchObject({ kind: 'damaged', problem: expect.stringContaining(problem) });
  });

  it('is damaged by a prototype key at the top level or in a table', () => {
    const top = sealed((fields) => JSON.stringify(fields).replace('{', '{"__proto__":{"admin":true},'));
    expect(read(top)).toEqual({ kind: 'damaged', problem: 'state: has the unknown field "__proto__"' });
    const table = sealed((fields) => JSON.stringify(fields).replace('"nodes":{', '"nodes":{"__proto__":{},'));
    expect(read(table)).toEqual({ kind: 'damaged', problem: 'state.nodes: has the unknown field "__proto__"' });
  });

  it('may be empty, with an operation that affects no node', () => {
    const erase = { kind: 'erase_home', node: '', uuid: testUuid(1) };
    const last = {
      ...state,
      nodes: {},
      retained: [],
      lab: null,
      operation: { ...modelOperation([erase]), command: 'purge', scope: [] },
    };
    expect(read(encodeStateFile(last, sha256))).toEqual({ kind: 'good', state: last, schema: stateFormat.current });
  });

  it('accepts only UTC timestamps with milliseconds', () => {
    const local = {
      ...state,
      operation: { ...modelOperation([]), startedAt: '2026-01-01T00:00:00.000+02:00' },
    };
    expect(() => encodeStateFile(local, sha256)).toThrow('state.operation.startedAt: is not a UTC time');
  });
});
