// Another program has a port on ::1, which clients of `localhost` would reach instead of the node.
import { expect, test, vi } from 'vitest';
import { modelCli } from './model-cli.ts';
import { succeed } from './snapshot-lab.ts';

function openLab(entry) {
  const cli = modelCli();
  const vars = `vm_image: local-mini, vm_mem: 256MiB, vm_disks: [], vm_ports: ["${entry}"]`;
  cli.manifests.set('paddock.yml', `all: { vars: { ${vars} }, hosts: { 10.10.10.10: { nodename: web } } }`);
  const answerOnIpv6 = (problemOf) =>
    vi
      .spyOn(cli.ports.resources, 'checkPort')
      .mockImplementation(async (address, port) => (address === '::1' ? problemOf(port) : null));
  return { cli, answerOnIpv6 };
}

test.each(['8080:80', '0.0.0.0:8080:80'])('%s fails before the node is created', async (entry) => {
  const { cli, answerOnIpv6 } = openLab(entry);
  answerOnIpv6(() => 'taken');
  const { answer } = await cli.run('up');
  expect(answer).toMatchObject({ reason: 'port_taken', message: expect.stringContaining('[::1]:8080') });
  expect(cli.host.vms.size).toBe(0);
});

test.each([
  ['8080:80/udp', 'taken'],
  ['127.0.0.2:8080:80', 'taken'],
  ['8080:80', 'no such address'],
])('%s starts if ::1 answers %j', async (entry, problem) => {
  const { cli, answerOnIpv6 } = openLab(entry);
  answerOnIpv6(() => problem);
  expect((await cli.run('up')).exit).toBe(0);
});

test('an automatic port moves', async () => {
  const { cli, answerOnIpv6 } = openLab('80');
  const chosenPort = () => Object.values(cli.state().lab.applied.web.hostPorts)[0];
  for (const line of ['up', 'stop']) await succeed(cli, line);
  const first = chosenPort();
  answerOnIpv6((port) => ([first, first + 1].includes(port) ? 'taken' : null));
  await succeed(cli, 'start');
  expect(chosenPort()).toBe(first + 2);
});
