import { beforeEach, describe, expect, it } from 'vitest';
import { failure } from '../../../../src/core/errors/result.ts';
import { activeForwards } from '../../../../src/core/state/queries.ts';
import { start, stop } from '../../../../src/engine/lifecycle/lifecycle.ts';
import { status } from '../../../../src/engine/inspect/status.ts';
import { converge } from '../../../../src/engine/converge/converge.ts';
import { bringUp, lab, oneNode, reasonsOf, stateRequest, twoNodes, upRequest, valueOf } from '../lab.ts';

let testLab;
const withPorts = (...ports) =>
  oneNode.replace('nodename: meta', `nodename: meta\n      vm_ports: ${JSON.stringify(ports)}`);

beforeEach(() => {
  testLab = lab();
});

async function live(name = 'meta') {
  const record = valueOf(await testLab.store.read())?.nodes[name];
  return record === undefined ? [] : activeForwards(record);
}

async function applied() {
  return valueOf(await testLab.store.read())?.lab?.applied['meta']?.ports.map(({ hostPort }) => hostPort);
}

/** A host on which these ports are taken. */
function taken(...ports) {
  const { resources } = testLab.ports;
  const checkPort = (_address, port) => Promise.resolve(ports.includes(port) ? 'taken' : null);
  return { ...testLab.ports, resources: { ...resources, checkPort: checkPort } };
}

describe('port forwards', () => {
  it('are active from launch and shown while the VM runs', async () => {
    await bringUp(testLab, withPorts('8080:80', '0.0.0.0:2222:22'));
    expect(await live()).toEqual(['0.0.0.0:2222:22', '127.0.0.1:8080:80']);
    const shown = async () => valueOf(await status(testLab.ports, { scope: null })).nodes[0]?.ports;
    expect(await shown()).toHaveLength(2);
    valueOf(await stop(testLab.ports, stateRequest()));
    expect(await shown()).toEqual([]);
    valueOf(await start(testLab.ports, stateRequest()));
    expect(await shown()).toHaveLength(2);
  });

  it('are updated once in a running VM, with no other change', async () => {
    await bringUp(testLab, oneNode);
    const report = await bringUp(testLab, withPorts('8080:80'));
    expect(report.steps.map(({ kind, state }) => [kind, state])).toEqual([['forward_ports', 'complete']]);
    expect(report.nodes[0]).toMatchObject({ action: 'updated', state: 'running', ports: ['127.0.0.1:8080:80'] });
    expect([await live(), await applied()]).toEqual([['127.0.0.1:8080:80'], [8080]]);
    expect((await bringUp(testLab, withPorts('8080:80'))).operationId).toBeNull();
    await bringUp(testLab, oneNode);
    expect(await live()).toEqual([]);
  });

  it('stay unapplied after a failure, leave the VM running and are retried', async () => {
    await bringUp(testLab, withPorts('8080:80'));
    testLab.host.failing.set('forward meta', [
      failure('port_taken', { address: '127.0.0.1', port: 9090, holder: null }),
    ]);
    const failed = await bringUp(testLab, withPorts('9090:80'));
    expect(failed.status).toBe('error');
    expect([await live(), await applied()]).toEqual([['127.0.0.1:8080:80'], [8080]]);
    expect(valueOf(await status(testLab.ports, { scope: null })).nodes[0]?.recorded).toBe('running');
    testLab.host.failing.clear();
    expect((await bringUp(testLab, withPorts('9090:80'))).status).toBe('complete');
    expect([await live(), await applied()]).toEqual([['127.0.0.1:9090:80'], [9090]]);
  });

  it('refuse a port that is in use, before a launch or an update', async () => {
    expect(reasonsOf(await converge(taken(8080), upRequest(withPorts('8080:80'))))).toEqual(['port_taken']);
    expect(testLab.host.vms.size).toBe(0);
    await bringUp(testLab, withPorts('8080:80'));
    const version = valueOf(await testLab.store.read())?.version;
    expect(reasonsOf(await converge(taken(8080, 9090), upRequest(withPorts('8080:80', '9090:90'))))).toEqual([
      'port_taken',
    ]);
    expect(valueOf(await testLab.store.read())?.version).toBe(version);
    // A port held by the same VM is not a conflict, on any address.
    valueOf(await converge(taken(8080), upRequest(withPorts('8080:80', '9090:90'))));
    valueOf(await converge(taken(8080, 9090), upRequest(withPorts('0.0.0.0:8080:80', '9090:90'))));
    expect(await live()).toEqual(['0.0.0.0:8080:80', '127.0.0.1:9090:90']);
    valueOf(await stop(testLab.ports, stateRequest()));
    expect(reasonsOf(await start(taken(9090), stateRequest()))).toEqual(['port_taken']);
  });

  it('can move between VMs in one command', async () => {
    const two = (first, second) =>
      twoNodes
        .replace('nodename: meta', `nodename: meta\n      vm_ports: ${first}`)
        .replace('nodename: node-1,', `nodename: node-1, vm_ports: ${second},`);
    await bringUp(testLab, two('["8080:80"]', '[]'));
    valueOf(await converge(taken(8080), upRequest(two('[]', '["8080:80"]'))));
    expect([await live('meta'), await live('node-1')]).toEqual([[], ['127.0.0.1:8080:80']]);
  });

  it('are excluded when an SSH port is allocated', async () => {
    await bringUp(testLab, withPorts('40001:80'));
    expect(valueOf(await testLab.store.read())?.nodes['meta']?.sshPort).not.toBe(40_001);
  });
});
