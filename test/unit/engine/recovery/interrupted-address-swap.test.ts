import { expect, test } from 'vitest';
import { copyOf, modelCli } from '../../cli/model-cli.ts';

const lab = (a, b) => `all:
  vars: { vm_image: local-mini, vm_cpu: 1, vm_mem: 256MiB, vm_disk: 2GiB, vm_disks: [] }
  hosts:
    10.10.10.${a}: { nodename: a }
    10.10.10.${b}: { nodename: b }
`;

/** The kill points around the launch of the two new VMs. */
const first = 74;
const last = 96;

test('an interrupted address swap never leaves two VMs at one address', async () => {
  const before = modelCli();
  before.manifests.set('old.yml', lab(11, 12));
  before.manifests.set('paddock.yml', lab(12, 11));
  expect((await before.run('up -f old.yml')).exit).toBe(0);
  const died = [];
  for (let point = first; point <= last; point += 1) {
    const killed = await copyOf(before);
    died.push((await killed.killedAt('recreate --yes', point))?.split(' ', 2).join(' '));
    for (const line of ['up -f old.yml a', 'up -f old.yml b']) {
      const cli = await copyOf(killed);
      await cli.run(line);
      const addresses = runningAt(cli);
      expect(new Set(addresses).size, `${line} after point ${point}`).toBe(addresses.length);
    }
  }
  expect(died.filter((where) => where === 'before hypervisor.cont')).toHaveLength(2);
});

function runningAt(cli) {
  const nodes = Object.values(cli.state()?.nodes ?? {});
  return nodes.filter(({ uuid }) => cli.host.vms.get(uuid)?.state === 'running').map(({ address }) => address);
}
