import { createHash } from 'node:crypto';
import { describe, expect, it } from 'vitest';
import { appliedLab, desiredSetup, guestSpecHash } from '../../../../src/core/guest/setup.ts';
import { updateNode } from '../../../../src/core/state/nodes.ts';
import { modelDocument, testUuid } from '../../../fakes/model-document.ts';

const sha256 = (text) => createHash('sha256').update(text).digest('hex');
const key = testUuid(7000);

/** Three nodes with host keys and a control node with a control key. */
function lab() {
  const state = modelDocument(3);
  const held = { ...state, lab: { ...state.lab, controlKey: key } };
  return Object.values(held.nodes).reduce(
    (each, { name }) =>
      updateNode(name, (record) => ({
        ...record,
        hostKey: { ...record.hostKey, outputs: { publicKey: `ssh-ed25519 ${name}` } },
      }))(each),
    held,
  );
}

function facts(state, changes = {}) {
  return { state, lab: { ...appliedLab(state), ...changes }, sha256 };
}

const node = (state, name) => state.nodes[name];

function linesOf(name, given) {
  return desiredSetup(node(given.state, name), given).stages;
}

describe('desired guest setup', () => {
  it("keeps the digest of the names of release 0.10, which lacked the host's name", () => {
    const { lines, digest } = linesOf('node-1', facts(lab())).names;
    expect(lines.at(-1)).toContain('host.paddock.internal');
    expect(digest).toBe(sha256(lines.slice(0, -1).join('\n')).slice(0, 16));
  });

  it('repeats the address stage of release 0.4 only for a node that has NIC files', () => {
    const hasReleasedDigest = (state) => {
      const { lines, digest } = linesOf('node-1', facts(state)).address;
      return digest === sha256(lines.join('\n')).slice(0, 16);
    };
    const rename = updateNode('node-1', (record) => ({
      ...record,
      spec: { ...record.spec, interface: 'eth1' },
    }));
    expect([lab(), rename(lab())].map(hasReleasedDigest)).toEqual([true, false]);
  });

  it('includes the host name and every node with its aliases, by address', () => {
    const before = facts(lab());
    const spec = node(before.state, 'node-2').spec;
    const given = facts(before.state, {
      specs: { ...before.lab.specs, 'node-2': { ...spec, address: '10.10.10.9', aliases: ['db', 'db-2'] } },
    });
    const stages = linesOf('meta', given);
    expect(stages.hostname.lines).toEqual(['hostname meta']);
    expect(stages.names.lines).toEqual([
      'host 10.10.10.9 node-2 db db-2',
      'host 10.10.10.10 meta',
      'host 10.10.10.11 node-1',
      'host 10.0.2.2 host.paddock.internal',
    ]);
    expect(stages.names.digest).not.toBe(linesOf('meta', before).names.digest);
    expect(linesOf('node-1', given).names.digest).toBe(stages.names.digest);
  });

  it('puts the control key only on the control node and authorizes it on all nodes', () => {
    const given = facts(lab());
    expect(linesOf('meta', given).control.lines).toEqual([
      `private ${key}`,
      'peer node-1,10.10.10.11 ssh-ed25519 node-1',
      'peer node-2,10.10.10.12 ssh-ed25519 node-2',
      'self meta,10.10.10.10 ssh-ed25519 meta',
    ]);
    expect(linesOf('node-1', given).control.lines).toEqual([`accept ${key}`]);
  });

  it('changes only for the control node when a peer host key changes', () => {
    const before = facts(lab());
    const after = facts(
      updateNode('node-1', (record) => ({
        ...record,
        hostKey: { ...record.hostKey, outputs: { publicKey: 'new' } },
      }))(before.state),
    );
    expect(linesOf('meta', after).control.digest).not.toBe(linesOf('meta', before).control.digest);
    expect(linesOf('node-2', after)).toEqual(linesOf('node-2', before));
  });

  it('requests a new key while the control role is moving', () => {
    const given = facts(lab(), { control: 'node-1' });
    expect(linesOf('meta', given).control.lines).toEqual(['accept to-be-made']);
    expect(linesOf('node-1', given).control.lines[0]).toBe('private to-be-made');
  });

  it('lets the only node log in to itself, and omits the names of nodes being destroyed', () => {
    const one = facts(lab(), { specs: { meta: facts(lab()).lab.specs['meta'] } });
    expect(linesOf('meta', one).control.lines).toEqual([`private ${key}`, expect.stringMatching(/^self meta,/u)]);
    const destroying = updateNode('node-1', (record) => ({ ...record, phase: 'destroying' }))(lab());
    expect(linesOf('meta', facts(destroying)).names.lines).toEqual([
      'host 10.10.10.10 meta',
      'host 10.10.10.12 node-2',
      'host 10.0.2.2 host.paddock.internal',
    ]);
  });

  it('mounts its disks by serial', () => {
    expect(linesOf('meta', facts(lab())).disks.lines).toEqual(['disk data auto /data']);
  });
});

describe('guest setup hash', () => {
  const given = facts(lab());
  const meta = node(given.state, 'meta');
  const hash = (changes, envelope = given.lab.envelope) =>
    guestSpecHash({ envelope, node: { ...meta.spec, ...changes } }, sha256);

  it.each([
    ['the role', hash({ control: false })],
    ['aliases, also those of an up that was killed', hash({ aliases: ['x'] })],
    ['server addresses', hash({ serverAddresses: ['203.0.113.1/32'], defaultRoute: 'inventory' })],
    ["the host's ports and the route", hash({ loopbackPorts: [5432], defaultRoute: 'management' })],
    ['the default image', hash({}, { ...given.lab.envelope, image: 'd12:stable' })],
    ['disk persistence', hash({ disks: meta.spec.disks.map((disk) => ({ ...disk, persistent: true })) })],
  ])('does not depend on %s', (_what, other) => {
    expect(desiredSetup(meta, given).specHash).toBe(other);
  });

  it.each([
    ['the number of CPUs', hash({ cpus: 3 })],
    ['the subnet', hash({}, { ...given.lab.envelope, subnet: '10.9.9.0/24' })],
  ])('depends on %s', (_what, other) => {
    expect(desiredSetup(meta, given).specHash).not.toBe(other);
  });
});
