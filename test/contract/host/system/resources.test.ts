import { createSocket } from 'node:dgram';
import { createServer, type AddressInfo } from 'node:net';
import { describe, expect, it, onTestFinished } from 'vitest';
import { createHostResources } from '../../../../src/host/system/resources.ts';
import { mountPointOf } from '../../../../src/host/files/fs.ts';
import { temporaryHome } from '../../../fakes/temporary-home.ts';

const resources = createHostResources();

describe('host resources', () => {
  it('reports free space for a path that does not exist yet', async () => {
    const space = await resources.diskSpace(`${temporaryHome()}/state/deeper`);
    expect(space).toMatchObject({ ok: true, value: { mountPoint: mountPointOf('/tmp') } });
    expect(space.ok && space.value.freeBytes > 0).toBe(true);
  });

  it('finds the mount point of a file system', () => {
    expect([mountPointOf('/proc/self/status'), mountPointOf('/nonexistent/x')]).toEqual(['/proc', '/']);
  });

  it('counts memory and processors', () => {
    const { totalBytes, availableBytes } = resources.memory();
    expect(availableBytes).toBeGreaterThan(0);
    expect(availableBytes).toBeLessThanOrEqual(totalBytes);
    expect(resources.cpus()).toBeGreaterThanOrEqual(1);
  });

  it('detects a port in use and finds a free port', async () => {
    const server = createServer().listen(0, '127.0.0.1');
    onTestFinished(() => {
      server.close();
    });
    await new Promise((resolve) => server.once('listening', resolve));
    const { port } = server.address() as AddressInfo;
    expect(await resources.checkPort('127.0.0.1', port)).toBe('taken');
    expect(await resources.checkPort('192.0.2.1', port)).toBe('no such address');
    const found = await resources.freeLoopbackPort([port]);
    if (!found.ok) throw new Error('no free port');
    expect(await resources.checkPort('127.0.0.1', found.value)).toBeNull();
  });

  it('avoids reserved ports', async () => {
    const all = Array.from({ length: 12_000 }, (_, index) => 20_000 + index);
    expect(await resources.freeLoopbackPort(all)).toMatchObject({ ok: false, failures: [{ reason: 'port_taken' }] });
  });
});

it('reports a bound UDP port as taken, even if its holder allows reuse as QEMU does', async () => {
  const { checkPort } = createHostResources();
  const socket = createSocket({ type: 'udp4', reuseAddr: true });
  await new Promise((resolve) => socket.bind(0, '127.0.0.1', resolve));
  const { port } = socket.address();
  const problem = await checkPort('127.0.0.1', port, 'udp');
  await new Promise((resolve) => socket.close(resolve));
  expect(problem).toBe('taken');
  expect(await checkPort('127.0.0.1', port, 'udp')).toBeNull();
});
