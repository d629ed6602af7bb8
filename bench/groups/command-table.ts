// The commands of the group `commands`, in the order in which they run. A command that takes nodes gets `n0`.
import type { Lab } from '../../src/library/public-api.ts';

export interface Command {
  readonly line: string;
  /** The same command in the library. */
  readonly call?: (lab: Lab) => Promise<unknown>;
  /** Untimed command lines around each run. */
  readonly before?: readonly string[];
  readonly after?: readonly string[];
}

const nodes = ['n0'];
const yes = true;

const queries: readonly Command[] = [
  ...['list', 'validate', 'groups', 'history', 'hosts', 'ssh-config', 'disk list', 'network status'].map((line) => ({
    line,
  })),
  { line: 'plan', call: (lab) => lab.plan() },
  { line: 'status', call: (lab) => lab.status() },
  { line: 'status --check', call: (lab) => lab.status({ check: true }) },
  { line: 'inventory', call: (lab) => lab.inventory() },
  { line: 'snapshot list', call: (lab) => lab.snapshots.list() },
  { line: 'logs n0', call: (lab) => lab.node('n0').logs() },
  { line: 'port n0 80', call: (lab) => lab.node('n0').port(80) },
];

const sessions: readonly Command[] = [
  { line: 'exec n0 -- true', call: (lab) => lab.node('n0').exec(['true']) },
  { line: 'ssh n0 -- true' },
  { line: 'cp paddock.yml n0:copy', call: (lab) => lab.node('n0').upload('paddock.yml', 'copy') },
  { line: 'ansible n0 -m raw -a true' },
  { line: 'ansible-playbook site.yml', call: (lab) => lab.ansiblePlaybook(['site.yml']) },
  { line: 'changes n0', call: (lab) => lab.changes({ nodes }), before: ['changes n0 --save first'] },
];

const withoutWork: readonly Command[] = [
  { line: 'up', call: (lab) => lab.up() },
  { line: 'provision', call: (lab) => lab.provision() },
  { line: 'resize n0', call: (lab) => lab.resize({ nodes }) },
  { line: 'recover' },
  { line: 'unprotect n0 --yes' },
];

const faults: readonly Command[] = [
  { line: 'network delay n0 10ms', call: (lab) => lab.network.delay('n0', 10) },
  { line: 'network heal', call: (lab) => lab.network.heal(), before: ['network delay n0 10ms'] },
  { line: 'fault disk n0 / --iops 100', call: (lab) => lab.faults.disk('n0', '/', { iops: 100 }) },
  { line: 'fault pause n0', call: (lab) => lab.faults.pause(nodes), after: ['fault heal'] },
  { line: 'fault heal', call: (lab) => lab.faults.heal(), before: ['fault pause n0'] },
];

const copies: readonly Command[] = [
  {
    line: 'snapshot save disks --disk-only',
    call: (lab) => lab.snapshots.save('disks-2', { diskOnly: true }),
  },
  { line: 'snapshot save memory', call: (lab) => lab.snapshots.save('memory-2') },
  { line: 'snapshot restore memory --yes', call: (lab) => lab.snapshots.restore('memory', { yes }) },
  { line: 'snapshot delete disks --yes', call: (lab) => lab.snapshots.delete('disks-2', { yes }) },
  { line: 'export lab.tar' },
  { line: 'import lab.tar --lab imported --no-start', after: ['purge --lab imported --yes'] },
  { line: 'image commit n0 committed', after: ['image rm local-committed --yes'] },
  { line: 'clone copy --snapshot memory', call: (lab) => lab.clone({ snapshot: 'memory' }) },
];

const lifeCycle: readonly Command[] = [
  { line: 'suspend n0', call: (lab) => lab.suspend({ nodes }), after: ['resume n0'] },
  { line: 'resume n0', call: (lab) => lab.resume({ nodes }), before: ['suspend n0'] },
  { line: 'restart n0', call: (lab) => lab.restart({ nodes }) },
  { line: 'reload n0', call: (lab) => lab.reload({ nodes }) },
  { line: 'stop n0', call: (lab) => lab.stop({ nodes }), before: ['start n0'] },
  { line: 'disk export n0 / root.qcow2' },
  { line: 'start n0', call: (lab) => lab.start({ nodes }), before: ['stop n0'] },
  { line: 'recreate n0 --yes', call: (lab) => lab.recreate({ nodes, yes }) },
  { line: 'destroy n0 --yes', call: (lab) => lab.destroy({ nodes, yes }), before: ['up n0'] },
  { line: 'purge --yes', before: ['up n0'] },
];

export const commands = [...queries, ...sessions, ...withoutWork, ...faults, ...copies, ...lifeCycle];
