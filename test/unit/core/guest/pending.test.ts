import { expect, test } from 'vitest';
import { pendingGuestUpdates } from '../../../../src/core/guest/pending.ts';
import { type DesiredSetup, peerKeyTags } from '../../../../src/core/guest/setup.ts';
import type { LabRecord, GuestRecord, NodeRecord } from '../../../../src/core/state/model.ts';
import type { NodeName, Uuid } from '../../../../src/core/base/primitives.ts';
import { buildResource } from '../plan/model-lab.ts';

const key = 'ea3bd73e-2b50-4e00-8272-32b3ed743c06' as Uuid;
const other = 'aee50b18-a03c-49e4-883a-5acadf5c8614' as Uuid;
const hostKey = (of: string): string => `ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAI${of.padStart(43, 'x')}`;

interface Known {
  readonly controlKey?: Uuid | null;
  readonly hostKey?: string | null;
  /** The data that the control stage sent to the guest. */
  readonly lines?: readonly string[];
  readonly phase?: NodeRecord['phase'];
}

function node(name: string, known: Known = {}): NodeRecord {
  const { controlKey = key, hostKey: publicKey = hostKey(name), phase = 'committed', lines } = known;
  const told = { stages: { control: { lines: lines ?? [] } } } as unknown as DesiredSetup;
  const resources = {
    spec: {},
    hostKey: buildResource('host_key', 'complete', { outputs: { publicKey } }),
    guestSetup: buildResource('guest', 'complete', {
      outputs: lines === undefined ? {} : { peers: peerKeyTags(told) },
    }),
  };
  return { name: name as NodeName, phase, guest: { controlKey } as GuestRecord, ...resources } as unknown as NodeRecord;
}

function pendingUpdates(...records: readonly NodeRecord[]): readonly (readonly string[])[] {
  const lab = { control: 'meta', controlKey: key } as LabRecord;
  const nodes = Object.fromEntries(records.map((record) => [record.name, record]));
  return records.map((record) => pendingGuestUpdates(record, { lab, nodes }));
}

const line = (name: string, of = name): string => `peer ${name},db,10.10.10.11 ${hostKey(of)}`;

test('nothing is pending if the control node has the current peer host keys', () => {
  const meta = node('meta', { lines: ['private KEY', line('node-1'), line('node-2'), line('gone')] });
  expect(pendingUpdates(meta, node('node-1'), node('node-2'))).toEqual([[], [], []]);
});

test.each([
  ['a peer was recreated', node('meta', { lines: [line('node-1', 'earlier')] })],
  ['a peer has the key that another had', node('meta', { lines: [line('node-2', 'node-1')] })],
  ['it received no peer keys', node('meta', { lines: [] })],
  ['the keys that it received are unknown', node('meta')],
])('a host key update is pending only on the control node: %s', (_, meta) => {
  expect(pendingUpdates(meta, node('node-1'))).toEqual([['peer_keys'], []]);
});

test('ignores peers that never ran, are being destroyed or have no key', () => {
  const meta = node('meta', { lines: [] });
  const peers = [node('a', { phase: 'creating' }), node('b', { phase: 'destroying' }), node('c', { hostKey: null })];
  expect(pendingUpdates(meta, ...peers)[0]).toEqual([]);
});

test('revocation is pending on a guest with a previous control key', () => {
  const meta = node('meta', { lines: [line('node-1')] });
  expect(pendingUpdates(meta, node('node-1', { controlKey: other }))).toEqual([[], ['control_revoke']]);
});
