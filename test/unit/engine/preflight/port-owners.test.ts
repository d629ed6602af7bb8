import { expect, test } from 'vitest';
import { converge } from '../../../../src/engine/converge/converge.ts';
import { bringUp, lab, startedLab, upRequest } from '../lab.ts';
import { modelPorts } from '../../../fakes/model-ports.ts';

const host = (name, ports, octet = 10) => `    10.10.10.${octet}: { nodename: ${name}, vm_ports: [${ports}] }\n`;
const manifest = (...hosts) => `all:\n  vars: { vm_image: local-mini, vm_disks: [] }\n  hosts:\n${hosts.join('')}`;
const allTaken = (ports) => ({
  ...ports,
  resources: { ...ports.resources, checkPort: () => Promise.resolve('taken') },
});

/** Runs `up` with a busy port while node `web` of the lab in /labs/shop has forwards. */
async function clash(wanted, { name = 'shop', isRunning = true, isReadable = true } = {}) {
  const other = lab();
  await bringUp(
    { ports: modelPorts(other.host, { store: other.store, firstIdentifier: 900 }) },
    manifest(host('web', '"8080:80", "5353:53/udp"')),
  );
  const state = other.store.history.at(-1);
  const vms = other.ports.hypervisor.listVms().map((vm) => ({ ...vm, disks: ['/labs/shop/nodes/web-1/root.qcow2'] }));
  const { ports } = lab();
  const result = await converge(
    {
      ...allTaken(ports),
      hypervisor: { ...ports.hypervisor, listVms: () => (isRunning ? vms : []) },
      otherLabs: {
        ofOtherCheckouts: () => Promise.resolve([]),
        read: (home) => Promise.resolve(isReadable && home === '/labs/shop' ? { name, state } : null),
      },
    },
    upRequest(manifest(host('meta', `"${wanted.replace('SSH', state.nodes.web.sshPort)}"`))),
  );
  expect(result.failures).toMatchObject([{ reason: 'port_taken', node: 'meta' }]);
  return result.failures[0];
}

test.each(['8080:22', '0.0.0.0:8080:80', '5353:53/udp', 'SSH:80'])(
  '%s names the other lab and its node',
  async (wanted) => {
    expect(await clash(wanted)).toMatchObject({ holder: 'web', holderLab: { name: 'shop', home: '/labs/shop' } });
  },
);

test('a lab without a name is identified by its directory', async () => {
  expect((await clash('8080:80', { name: null })).holderLab).toEqual({ name: null, home: '/labs/shop' });
});

test.each([
  ['8081:80', {}],
  ['5353:53', {}],
  ['127.0.0.2:8080:80', {}],
  ['8080:80', { isRunning: false }],
  ['8080:80', { isReadable: false }],
])('%s with %j blames no node', async (wanted, options) => {
  expect((await clash(wanted, options)).holder).toBeNull();
});

test('a node of the same lab is named without a lab', async () => {
  const own = await startedLab(manifest(host('meta', '"8080:80"')));
  const moved = manifest(host('meta', ''), host('db', '"8080:80"', 11));
  const { failures } = await converge(allTaken(own.ports), upRequest(moved, { scope: ['db'] }));
  expect(failures).toMatchObject([{ reason: 'port_taken', node: 'db', holder: 'meta' }]);
  expect(failures[0]).not.toHaveProperty('holderLab');
});
