import { expect, test } from 'vitest';
import { featureQueries, listsUserNetwork, parseFeatureReplies } from '../../../../src/backends/qemu/host/features.ts';
import { parseImageInfo } from '../../../../src/backends/qemu/storage/qcow2.ts';

const replies: Record<string, unknown> = {
  version: { qemu: { major: 10, minor: 0, micro: 3 }, package: 'x' },
  machines: ['none', 'q35', 'pc-q35-9.2', 'pc-q35-10.0', 'pc-q35-rhel9.6.0', 'pc-i440fx-10.0'].map((name) => ({
    name,
  })),
  accelerators: [{ name: 'tcg-accel' }, { name: 'kvm-accel' }, { name: 'accel' }],
  virtioMem: [{ name: 'virtio-mem-pci' }],
  balloon: [{ name: 'free-page-reporting' }],
  nineP: [{ name: 'virtio-9p-pci' }],
  commands: [{ name: 'quit' }, { name: 'human-monitor-command' }],
};

function conversation(without?: string, changes = {}): string {
  const said = Object.entries({ ...replies, ...changes })
    .filter(([id]) => id !== without)
    .map(([id, value]) => JSON.stringify({ return: value, id }));
  return ['{"QMP":{}}', '{"return":{},"id":"hello"}', ...said, '{"event":"SHUTDOWN"}'].join('\r\n');
}

test('features: versions compare as numbers, aliases and other families are left out', () => {
  expect(parseFeatureReplies(conversation(), 'pc-q35-')).toEqual({
    version: '10.0.3',
    machines: ['pc-q35-10.0', 'pc-q35-rhel9.6.0', 'pc-q35-9.2'],
    monitorObjects: false,
    humanMonitor: true,
    accelerators: ['kvm', 'tcg'],
    virtioMem: true,
    nineP: true,
    freePageReporting: true,
  });
});

test.each([
  ['version', 'query-version'],
  ['machines', 'query-machines'],
  ['accelerators', 'qom-list-types'],
])('features: reports a missing reply about %s', (id, question) => {
  expect(parseFeatureReplies(conversation(id), 'pc-q35-')).toBe(question);
});

test('features: detects a QEMU without virtio-mem', () => {
  expect(parseFeatureReplies(conversation('virtioMem'), 'pc-q35-')).toMatchObject({ virtioMem: false });
  expect(parseFeatureReplies(conversation('nineP'), 'pc-q35-')).toMatchObject({ nineP: false });
});

test('features: detects a QEMU without the human monitor', () => {
  const transcript = conversation(undefined, { commands: [{ name: 'quit' }] });
  expect(parseFeatureReplies(transcript, 'pc-q35-')).toMatchObject({ humanMonitor: false });
});

test('features: queries are one JSON object per line and end with quit', () => {
  const asked = featureQueries.trimEnd().split('\n');
  expect(asked.map((line) => (JSON.parse(line) as { id: string }).id).at(0)).toBe('hello');
  expect(asked.map((line) => (JSON.parse(line) as { id: string }).id).at(-1)).toBe('quit');
});

test('detects user networking by a whole-line match', () => {
  expect(listsUserNetwork('Available netdev backend types:\nsocket\nuser\n')).toBe(true);
  expect(listsUserNetwork('Available netdev backend types:\nvhost-user\ntap\n')).toBe(false);
});

test('image: parses an overlay with its full backing path', () => {
  const report = {
    format: 'qcow2',
    'virtual-size': 10,
    'actual-size': 4,
    'backing-filename': 'base.qcow2',
    'full-backing-filename': '/images/base.qcow2',
    'format-specific': { type: 'qcow2', data: { corrupt: true, 'data-file': '/elsewhere/x' } },
  };
  expect(parseImageInfo(JSON.stringify(report))).toEqual({
    format: 'qcow2',
    virtualSizeBytes: 10,
    actualSizeBytes: 4,
    backingFile: '/images/base.qcow2',
    corrupt: true,
    externalDataFile: '/elsewhere/x',
    snapshots: [],
  });
});

test('image: parses a raw file without format details', () => {
  expect(parseImageInfo('{"format":"raw","virtual-size":512,"actual-size":0}')).toEqual({
    format: 'raw',
    virtualSizeBytes: 512,
    actualSizeBytes: 0,
    backingFile: null,
    corrupt: false,
    externalDataFile: null,
    snapshots: [],
  });
});

test.each([
  ['{"format":"vmdk","virtual-size":1}', 'qemu-img reports it as vmdk'],
  ['{}', 'qemu-img reports it as an unknown format'],
  ['Could not open', 'qemu-img returned invalid JSON'],
])('image: reports unusable output: %s', (json, problem) => {
  expect(parseImageInfo(json)).toBe(problem);
});
