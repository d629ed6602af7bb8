// The reason code of each command for each condition of a VM. Scripts depend on these codes.
// The golden file omits the commands that are accepted.
import { expect, test, vi } from 'vitest';
import { runningLab, succeed } from './snapshot-lab.ts';

const manifest = (vars = '') => `all:
  vars: { vm_image: local-mini, vm_mem: 256MiB, vm_provision: [{ name: mark, run: 'true' }] }
  hosts:
    10.10.10.10: { nodename: meta, ${vars} }
`;

const unknown = (why, trace) => ({ kind: 'unknown', why, trace, detail: 'a test' });

/** A command that causes the condition, or a change to the evidence of the running VM. */
const conditions = {
  running: {},
  foreign: unknown('other_home'),
  'out of reach': unknown('identity_unverifiable', 'none'),
  unknown: unknown('probe_unavailable'),
  stopped: 'stop',
  suspended: 'suspend',
  'pause fault': 'fault pause meta',
  'stalled root disk': 'fault disk meta / --stall',
  'failing data disk': 'fault disk meta /data --errors',
  'slow disk': 'fault disk meta /data --iops 10',
  halted: { halt: { cause: 'guest', detail: null } },
  panic: { halt: { cause: 'panic', detail: null } },
  paused: { paused: true },
  'no monitor': { qmp: 'silent' },
  unrecorded: { pid: 4_000_000 },
};

const commands =
  `up; start; stop; stop --force; restart; reload; resize meta; recreate --yes; suspend; resume; destroy --yes; purge --yes;
  snapshot save t; snapshot restore s --yes; snapshot delete s --yes; provision --step mark; exec meta -- true;
  fault pause meta; fault disk meta /data --stall; fault heal; disk export meta /data /out.qcow2`.split(/;\s+/u);

async function reasonOf(condition, command) {
  const cli = await runningLab(manifest());
  await succeed(cli, 'snapshot save s');
  if (command === 'resize meta') cli.manifests.set('paddock.yml', manifest('vm_cpu: 3'));
  const { hypervisor } = cli.ports;
  const { observe } = hypervisor;
  const { pid } = cli.state().nodes.meta.process;
  if (typeof condition === 'string') await succeed(cli, condition);
  else {
    vi.spyOn(hypervisor, 'observe').mockImplementation(async (...args) => {
      const vm = await observe(...args);
      return vm.pid === pid ? { ...vm, ...condition } : vm;
    });
  }
  return (await cli.run(command)).answer.reason;
}

test('each command keeps its reason code for each condition', async () => {
  const lines = [];
  for (const [name, condition] of Object.entries(conditions))
    for (const command of commands) {
      const reason = await reasonOf(condition, command);
      if (reason !== undefined) lines.push(`${name}: ${command}: ${reason}\n`);
    }
  await expect(lines.join('')).toMatchFileSnapshot('vm-conditions.txt');
});
