import { once } from 'node:events';
import { createServer } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { PortRelay } from '../../../../src/backends/service/relay/port-relay.ts';
import { createHostResources } from '../../../../src/host/system/resources.ts';
import { system } from '../../../../src/host/system/platform.ts';
import { needs } from '../../../setup/needs.ts';
import { hasIpv6 } from '../../../setup/ipv6.ts';

test(
  'a forward opens on both addresses of localhost or on neither',
  needs('IPv6 on the loopback interface', hasIpv6),
  async () => {
    const { freeLoopbackPort, checkPort } = createHostResources();
    const hostPort = (await freeLoopbackPort([])).value;
    const forward = { hostAddress: '127.0.0.1', hostPort, guestPort: 80 };
    const problems = () => Promise.all(['127.0.0.1', '::1'].map((address) => checkPort(address, hostPort)));
    const relay = new PortRelay(null, null);
    onTestFinished(() => relay.configure([]));
    const other = createServer().listen(hostPort, '::1');
    onTestFinished(() => void other.close());
    await once(other, 'listening');

    await relay.configure([forward]);
    expect([relay.forwards, await problems()]).toEqual([[], [null, 'taken']]);
    expect(system.createProcesses().findPortHolder('::1', hostPort, 'tcp')).toMatchObject({ pid: process.pid });
    await once(other.close(), 'close');
    await relay.configure([forward]);
    expect([relay.forwards, await problems()]).toEqual([[forward], ['taken', 'taken']]);
  },
);
