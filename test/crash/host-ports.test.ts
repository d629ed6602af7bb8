import { expect, test } from 'vitest';
import { modelCli } from '../unit/cli/model-cli.ts';
import { oneNode } from '../unit/engine/lab.ts';
import { killedClis } from './model/killed-clis.ts';

const withPorts = (ports) => `${oneNode}      vm_ports: ${JSON.stringify(ports)}\n`;

test.each([
  { name: 'up of a new node', before: [], line: 'up' },
  { name: 'up of a running node', before: ['up'], line: 'up' },
  { name: 'up of a stopped node', before: ['up', 'stop'], line: 'up' },
  { name: 'recreate', before: ['up'], line: 'recreate --yes meta' },
])('$name keeps its automatic ports after a kill at every point', async ({ before, line }) => {
  const begun = modelCli();
  begun.manifests.set('paddock.yml', withPorts([5432]));
  for (const each of before) expect((await begun.run(each)).exit).toBe(0);
  const remembered = begun.state()?.lab.applied.meta.hostPorts ?? {};
  begun.manifests.set('paddock.yml', withPorts([80, 5432]));
  for await (const { cli, point: where } of killedClis(begun, line, { stride: 7, minPoints: 5 })) {
    expect((await cli.run(line)).exit, where).toBe(0);
    const { hostPorts } = cli.state().lab.applied.meta;
    const [vm] = cli.host.vms.values();
    const open = (vm.forwards ?? vm.config.management.forwards).map(({ hostPort }) => hostPort);
    expect(open, where).toEqual([hostPorts['127.0.0.1:auto:80'], hostPorts['127.0.0.1:auto:5432']]);
    expect(hostPorts, where).toMatchObject(remembered);
    expect((await cli.run('up')).answer.operationId, where).toBeNull();
  }
});
