import { expect, test } from 'vitest';
import { withoutHost } from '../../../../src/core/archive/portable.ts';
import { addressToDial, leadsTo, loopbackOnlyPorts, parseListeners } from '../../../../src/core/guest/listeners.ts';
import { renderSavedManifest } from '../../../../src/core/manifest/render.ts';
import { toStored } from '../../../../src/core/state/stored-format.ts';
import { modelCli } from '../../cli/model-cli.ts';
import { plainNodes } from '../../engine/lab.ts';
import { readText } from '../manifest/resolve-text.ts';

const twoNodes = plainNodes(2);
const withVariable = (text) => twoNodes.replace('nodename: meta', `$&, ${text}`);

test.each([
  'vm_forward_agent: true',
  'vm_login_shell: true',
  'vm_auto_ports: true',
  'vm_ports: ["3000:localhost:3000"]',
])('up applies %s in place', async (variable) => {
  const cli = modelCli();
  const apply = async (manifest) => {
    cli.manifests.set('paddock.yml', manifest);
    const exits = [];
    for (const line of ['plan --exit-code', 'up', 'plan --exit-code']) exits.push((await cli.run(line)).exit);
    expect(exits).toEqual([10, 0, 0]);
    return toStored(cli.state());
  };
  const [before, during, after] = [await apply(twoNodes), await apply(withVariable(variable)), await apply(twoNodes)];
  expect(after.deployment.applied).toEqual(before.deployment.applied);
  const applied = during.deployment.applied.meta;
  expect(applied.specHash).toBe(before.deployment.applied.meta.specHash);

  const { lab } = withoutHost({ ...during.deployment, nodes: [{ applied, disks: [] }] }, cli.ports.identifiers.sha256);
  expect(lab.nodes[0].applied).not.toHaveProperty('sessions');
});

test('the saved manifest keeps the options of sessions', () => {
  const text = withVariable(
    'vm_forward_agent: yes, vm_login_shell: yes, vm_auto_ports: yes, vm_shares: [{ host: /a, guest: /a }, { host: /b, guest: /b, workdir: true }]',
  );
  const [node] = readText(renderSavedManifest(readText(text).value)).value.nodes;
  expect(node.sessions).toEqual({ forwardAgent: true, loginShell: true, autoPorts: true, workdirs: ['/b'] });
});

test('a port counts as hidden only if all of its listeners are on localhost', () => {
  const zeros = (count) => '0'.repeat(count);
  const listeners = [
    '0100007F:0001',
    `${zeros(24)}01000000:0002`,
    `${zeros(16)}FFFF00000100007F:0003`,
    '0100007F:0004',
    '0F02000A:0004',
    `${zeros(32)}:0005`,
  ];
  const listing = listeners.map((each, index) => `   ${index}: ${each} 00000000:0000 0A 00000000:00000000`).join('\n');
  expect([...loopbackOnlyPorts(listing)]).toEqual([1, 2, 3]);
});

test.each([
  ['00000000', '127.0.0.1', ['management', 'localhost', 'inventory']],
  ['0'.repeat(32), '::1', ['management', 'localhost', 'inventory']],
  ['0100007F', '127.0.0.1', ['localhost']],
  [`${'0'.repeat(16)}FFFF00000100007F`, '127.0.0.1', ['localhost']],
  [`${'0'.repeat(24)}01000000`, '::1', ['localhost']],
  ['0A0A0A0A', '10.10.10.10', ['inventory']],
  ['000000FD000000000000000002010000', 'fd00:0:0:0:0:0:0:102', []],
])('a listener on %s is dialed at %s', (hex, address, reachedBy) => {
  const [listener, ...others] = parseListeners(`listening ${hex}:0BB8 -oProxyCommand=x:0BB8 ${hex}:0000`);
  expect([addressToDial(listener), listener.port, others]).toEqual([address, 3000, []]);
  const entries = { management: undefined, localhost: '127.0.0.1', inventory: '10.10.10.10' };
  const reaches = (fields) => leadsTo({ hostAddress: '127.0.0.1', hostPort: 1, guestPort: 3000, ...fields }, listener);
  expect(Object.keys(entries).filter((name) => reaches({ guestAddress: entries[name] }))).toEqual(reachedBy);
  expect([reaches({ protocol: 'udp' }), reaches({ guestPort: 3001 })]).toEqual([false, false]);
});
