import { describe, expect, test } from 'vitest';
import { archiveHead, parseDescription } from '../../../../src/core/archive/description.ts';
import { fitToHost, withoutHost } from '../../../../src/core/archive/portable.ts';
import { frozenFiles } from '../../../../src/core/copy/model.ts';
import { hashSpec } from '../../../../src/core/spec/spec.ts';
import { formatForwards } from '../../../../src/core/state/queries.ts';
import { sampleFrozenLab, sha256 } from '../../../fakes/frozen-lab.ts';

const host = { arch: 'amd64', hasAccelerator: true, bridge: false, internet: true, sha256 };
const attempt = {
  id: '00000000-0000-4000-8000-0000000000aa',
  step: 'deploy',
  digest: 'c'.repeat(32),
  runsIn: null,
  reboot: 'no',
  owner: {
    pid: 4242,
    startTime: '1',
    machineId: 'abcdef',
    bootId: null,
    pidNamespace: null,
    executable: null,
    argvSha256: null,
  },
};

function parseEdited(edit) {
  const lab = sampleFrozenLab();
  const files = frozenFiles(lab).map((name) => ({ name, sizeBytes: 1 }));
  const description = { ...archiveHead, writtenBy: '0.3.0', lab, omittedShares: [], files };
  edit({ description, lab, node: lab.nodes[1], spec: lab.nodes[1].applied.spec });
  return parseDescription(JSON.stringify(description), 'lab.tar.gz');
}

function setPolicy(lab, part, values) {
  for (const policy of [lab, ...lab.nodes.map(({ labSettings }) => labSettings)]) Object.assign(policy[part], values);
}

describe('an untrusted description', () => {
  test('is accepted as it was written', () => {
    expect(parseEdited(() => undefined)).toMatchObject({ ok: true, value: { lab: sampleFrozenLab() } });
  });

  test('in a newer format names the version to install', () => {
    const parsed = parseEdited(({ description }) => Object.assign(description, { version: 999, more: true }));
    expect(parsed.failures).toMatchObject([{ reason: 'archive_newer', version: 999, writtenBy: '0.3.0' }]);
  });

  test.each([
    ['text as a server address', 'server address', ({ lab }) => (lab.serverAddresses = ["203.0.113.1'"])],
    ['text as the address of a node', 'vm_server_addresses', ({ spec }) => (spec.serverAddresses = ["203.0.113.1'"])],
    ['another format', 'format', ({ description }) => (description.format = 'other')],
    ['an unknown field', 'vm_provision', ({ lab }) => (lab.vm_provision = [])],
    ['no nodes', 'no nodes', ({ lab }) => (lab.nodes = [])],
    ['a path as a node name', 'node name', ({ spec }) => (spec.name = '../db')],
    ['a repeated node', 'meta', ({ spec }) => (spec.name = 'meta')],
    ['a repeated address', '10.10.10.10', ({ spec }) => (spec.address = '10.10.10.10')],
    ['a public address', '203.0.113.7', ({ spec }) => (spec.address = '203.0.113.7')],
    ['text after an address', 'not an IPv4 address', ({ spec }) => (spec.address += ' x')],
    ['another subnet', 'subnet', ({ lab }) => setPolicy(lab, 'envelope', { subnet: '10.0.0.0/8' })],
    ['an option as the user', 'node_admin_username', ({ lab }) => setPolicy(lab, 'envelope', { user: '-oX=y' })],
    ['a user of its own in a node', 'node_admin_username', ({ node }) => (node.labSettings.envelope.user = 'other')],
    ['a line break in an alias', 'vm_alias', ({ spec }) => (spec.aliases = ['a\nHost *'])],
    ['a mount over /etc', 'vm_disks', ({ spec }) => (spec.disks[0].path = '/etc')],
    ['a disk ID of its own', 'disks', ({ spec, node }) => (spec.disks[0].id = node.disks[1].disk = 'data,x=y')],
    ['a missing disk', 'disks', ({ node }) => node.disks.pop()],
    ['a short disk', 'smaller', ({ node }) => (node.disks[1].sizeBytes = 512)],
    ['too many CPUs', 'vm_cpu', ({ spec }) => (spec.cpus = 1000)],
    ['a path as the image', 'vm_image', ({ spec }) => (spec.image = '../x')],
    ['a path as the recorded image', 'image name', ({ node }) => (node.image.selector = 'local-x/../y')],
    ['options in the machine type', 'machine type', ({ node }) => (node.machine.type += ',dumpdtb=x')],
    ['mixed architectures', 'architecture', ({ node }) => (node.machine.arch = 'arm64')],
    ['UEFI without variables', 'UEFI', ({ node }) => (node.firmwareVars = null)],
    ['options in a forward', 'vm_ports', ({ node }) => (node.applied.ports[0].guestAddress = '10.0.2.15,x=y')],
    ['a port out of range', 'vm_ports', ({ node }) => (node.applied.ports[0].hostPort = 70_000)],
    ['user data without a file', 'user data', ({ node }) => (node.userData = null)],
    ['root as the login user', 'uid', ({ node }) => (node.loginUid = 0)],
    ['a command after a revoked key', 'public key', ({ node }) => (node.revokedKeys[0] += '\nx')],
    ['an unknown control node', 'control', ({ lab }) => (lab.control = 'other')],
    ['template markup in a group', 'group name', ({ lab }) => (lab.groups[0].name = '{{ x }}')],
    ['an escape sequence in a step', 'step name', ({ node }) => (node.provisioning.results[0].step = '\u001b[2J')],
    ['a step to follow', 'still running', ({ node }) => (node.provisioning.attempt = attempt)],
    ['a path as a layer', 'frozen file', ({ node }) => (node.disks[0].file = `../${node.disks[0].file}`)],
    ['an extra file', '../x', ({ description }) => description.files.push({ name: '../x', sizeBytes: 1 })],
    ['an unlisted file', 'does not list', ({ description }) => description.files.pop()],
  ])('with %s is refused', (_, named, edit) => {
    expect(parseEdited(edit).failures).toMatchObject([
      { reason: 'archive_refused', problem: expect.stringContaining(named) },
    ]);
  });
});

describe('an exported lab', () => {
  test('has no host path or chosen port', () => {
    const lab = sampleFrozenLab();
    const [, db] = lab.nodes;
    db.applied.spec.shares = [{ host: '/home/ada/src', guest: '/src', readonly: false }];
    db.applied.hostPorts = { '127.0.0.1:auto:5432': 41_234 };
    const exported = withoutHost(lab, sha256);
    expect(JSON.stringify(exported)).not.toMatch(/ada|41234/u);
    expect(exported.omittedShares).toEqual([{ node: 'db', guest: '/src' }]);
    expect(exported.lab.nodes[1].firstShareTag).toBe(1);
  });

  test.each([
    ['management', undefined],
    ['inventory', 'inventory'],
  ])("has no access to the host's services, and stores the route %s as %s", (defaultRoute, stored) => {
    const lab = { ...sampleFrozenLab(), loopbackPorts: { db: [3142, 5432] } };
    Object.assign(lab.nodes[1].applied.spec, { loopbackPorts: [5432], defaultRoute });
    const exported = withoutHost(lab, sha256).lab;
    expect(JSON.stringify(exported)).not.toMatch(/loopbackPorts|management/u);
    expect(exported.nodes[1].applied.spec.defaultRoute).toBe(stored);
  });
});

describe('an imported lab', () => {
  const fit = (edit, overrides = {}) => {
    const { lab, changes } = fitToHost(parseEdited(edit).value, { ...host, ...overrides });
    return { lab, db: lab.nodes[1], changes: changes.map(({ node, warning }) => [node, warning.reason]) };
  };

  test("gets no access to the host's services from an edited archive", () => {
    const { lab } = fit(({ lab: archived, spec }) => {
      archived.loopbackPorts = { db: 'all' };
      Object.assign(spec, { loopbackPorts: 'all', defaultRoute: 'management' });
    });
    expect(lab).toEqual(fit(() => undefined).lab);
  });

  test('has computed spec hashes, and no changes to report', () => {
    const { lab, db, changes } = fit(() => undefined);
    expect(db.applied.specHash).toBe(hashSpec({ envelope: lab.envelope, node: db.applied.spec }, sha256));
    expect(changes).toEqual([]);
  });

  test('has only closed nodes with --no-internet', () => {
    const { lab, db } = fit(() => undefined, { internet: false });
    expect(lab.nodes.map(({ applied }) => applied.spec.internet)).toEqual([false, false]);
    expect(db.applied.specHash).toBe(hashSpec({ envelope: lab.envelope, node: db.applied.spec }, sha256));
  });

  test('keeps its mount options', () => {
    const { db } = fit(({ spec }) => {
      spec.disks[0].options = ['noatime'];
    });
    expect(db.applied.spec.disks[0].options).toEqual(['noatime']);
  });

  test('gets no share, public port, bridge or protection from the archive', () => {
    const { lab, db, changes } = fit(({ lab: archived, node, spec }) => {
      setPolicy(archived, 'runtime', { network: 'bridge' });
      spec.shares = [{ host: '/home', guest: '/src', readonly: false }];
      node.applied.protect = true;
      node.applied.ports.push(
        { hostAddress: '192.168.1.5', hostPort: 8080, guestPort: 80 },
        { hostAddress: '0.0.0.0', hostPort: 5353, guestPort: 53, protocol: 'udp' },
      );
    });
    expect([lab.runtime.network, db.labSettings.runtime.network]).toEqual(['user', 'user']);
    expect(db.applied).toMatchObject({ protect: false, spec: { shares: [] } });
    expect(formatForwards(db.applied.ports)).toEqual([
      '127.0.0.1:5353:53/udp',
      '127.0.0.1:8080:80',
      '127.0.0.1:auto:5432',
    ]);
    expect(changes).toEqual([
      [null, 'bridge_not_imported'],
      ['db', 'share_not_imported'],
      ['db', 'protection_not_imported'],
      ['db', 'forward_made_local'],
      ['db', 'forward_made_local'],
    ]);
  });

  test('keeps the bridge if the user asks for it', () => {
    const { lab } = fit((edited) => setPolicy(edited.lab, 'runtime', { network: 'bridge' }), { bridge: true });
    expect(lab.runtime.network).toBe('bridge');
  });

  test('is emulated on a host with another architecture and accelerator', () => {
    const other = { arch: 'arm64', hasAccelerator: false };
    const { lab, changes } = fit((edited) => setPolicy(edited.lab, 'runtime', { accel: 'kvm' }), other);
    expect(lab).toMatchObject({ envelope: { arch: 'amd64' }, runtime: { accel: 'auto' } });
    expect(changes).toEqual([
      [null, 'architecture_pinned'],
      [null, 'accelerator_replaced'],
    ]);
  });
});
