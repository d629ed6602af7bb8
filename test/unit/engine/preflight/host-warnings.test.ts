import { expect, test } from 'vitest';
import { fail, failure, ok } from '../../../../src/core/errors/result.ts';
import { converge } from '../../../../src/engine/converge/converge.ts';
import { start, stop } from '../../../../src/engine/lifecycle/lifecycle.ts';
import { lab, oneNode, stateRequest, upRequest, valueOf } from '../lab.ts';

function labOn(hypervisor) {
  const { ports } = lab();
  const changed = { ...ports, hypervisor: { ...ports.hypervisor, ...hypervisor } };
  const warnings = () => ports.seen.splice(0).flatMap((event) => (event.kind === 'warning' ? event.warning : []));
  return { ports: changed, warnings };
}

test.each([
  [{ isFallback: true, kvmProblem: 'blacklisted' }, [{ reason: 'guests_emulated', problem: 'blacklisted' }]],
  [{ isFallback: true, kvmProblem: 'no_group' }, [{ reason: 'kvm_denied', problem: 'no_group' }]],
  [{ isFallback: true }, [{ reason: 'guests_emulated', problem: null, detail: 'why' }]],
  [{}, []],
])('emulation with %j is announced before the first step', async (cause, expected) => {
  const { ports, warnings } = labOn({
    probeAccelerator: async () => ok({ accelerator: 'tcg', reason: 'why', ...cause }),
  });
  valueOf(await converge(ports, upRequest(oneNode)));
  const kinds = ports.seen.map(({ kind }) => kind);
  expect(kinds.lastIndexOf('warning')).toBeLessThan(kinds.indexOf('operation_opened'));
  expect(warnings()).toMatchObject(expected);
});

test.each([
  [ok(null), null],
  [fail(failure('name_server_unusable', { server: '192.0.2.1', working: '192.0.2.2' })), '192.0.2.1'],
])('only a command that starts a VM warns about DNS: %j', async (checked, server) => {
  const { ports, warnings } = labOn({ checkNameServer: async () => checked });
  valueOf(await converge(ports, upRequest(oneNode)));
  expect(warnings()).toEqual([{ reason: 'guests_without_dns', server }]);
  valueOf(await converge(ports, upRequest(oneNode)));
  valueOf(await stop(ports, stateRequest()));
  expect(warnings()).toEqual([]);
  valueOf(await start(ports, stateRequest()));
  expect(warnings()).toEqual([{ reason: 'guests_without_dns', server }]);
});

test('only a command that starts a VM warns about KVM', async () => {
  const { ports, warnings } = labOn({
    probeAccelerator: async () => ok({ accelerator: 'tcg', reason: 'EACCES', kvmProblem: 'denied' }),
  });
  const reasonsAfter = async (pending) => {
    valueOf(await pending);
    return warnings().map(({ reason }) => reason);
  };
  expect(await reasonsAfter(converge(ports, upRequest(oneNode)))).toEqual(['kvm_denied']);
  expect(await reasonsAfter(converge(ports, upRequest(oneNode)))).toEqual([]);
  const larger = oneNode.replace('vm_disk: 1GiB', 'vm_disk: 2GiB');
  expect(await reasonsAfter(converge(ports, upRequest(larger, { command: 'resize' })))).toEqual([]);
  expect(await reasonsAfter(stop(ports, stateRequest()))).toEqual([]);
  expect(await reasonsAfter(start(ports, stateRequest()))).toEqual(['kvm_denied']);
});

test('nodes with vm_dns need no name server of the host', async () => {
  const { ports, warnings } = labOn({ checkNameServer: async () => ok(null) });
  valueOf(await converge(ports, upRequest(oneNode.replace('vm_cpu: 1', 'vm_cpu: 1, vm_dns: [192.0.2.53]'))));
  expect(warnings()).toEqual([]);
});
