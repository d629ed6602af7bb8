import { expect, test } from 'vitest';
import { converge } from '../../../../src/engine/converge/converge.ts';
import { destroy } from '../../../../src/engine/lifecycle/destroy.ts';
import { findGuest, findGuests } from '../../../../src/engine/guests/guests.ts';
import { restart, start, stop } from '../../../../src/engine/lifecycle/lifecycle.ts';
import { status } from '../../../../src/engine/inspect/status.ts';
import { oneNode, reasonsOf, startedLab, stateRequest, upRequest, valueOf } from '../lab.ts';

const detail = 'a VM with its UUID runs from another lab directory, /home/u/original (pid 7)';

/** A lab whose VM is observed with the given evidence. */
function labObservedAs(fixture, change) {
  const { hypervisor } = fixture.ports;
  const observe = async (target) => change(await hypervisor.observe(target));
  return { ...fixture.ports, hypervisor: { ...hypervisor, observe } };
}

test('commands in a copied lab directory refuse to touch the running VM of the original', async () => {
  const fixture = await startedLab(oneNode);
  const ports = labObservedAs(fixture, () => ({
    ...{ kind: 'unknown', why: 'other_home', qmp: 'no_listener', process: 'other_home', detail },
  }));
  const before = fixture.host.vms.size;
  const results = [
    await converge(ports, upRequest(oneNode)),
    await converge(ports, upRequest(oneNode, { command: 'reload' })),
    await start(ports, stateRequest()),
    await stop(ports, stateRequest({ force: true })),
    await restart(ports, stateRequest()),
    await destroy(ports, stateRequest()),
    await findGuest(ports, { node: 'meta', command: 'ssh' }),
    await findGuests(ports, { scope: null, command: 'exec' }),
  ];
  expect(results.map(reasonsOf)).toEqual(results.map(() => ['vm_of_other_home']));
  expect(fixture.host.vms.size).toBe(before);
  const [node] = valueOf(await status(ports, { scope: null })).nodes;
  expect(node).toMatchObject({ observed: 'unknown', reason: `other_home: ${detail}` });
});

test('a lab directory that was moved while its VM runs is reported as moved', async () => {
  const fixture = await startedLab(oneNode);
  const ports = labObservedAs(fixture, (seen) =>
    seen.kind === 'running' ? { ...seen, qmp: 'no_listener', movedFrom: '/home/u/before' } : seen,
  );
  const [node] = valueOf(await status(ports, { scope: null })).nodes;
  expect(node).toMatchObject({
    observed: 'running',
    reason: expect.stringContaining('the lab directory was moved from /home/u/before while the VM was running'),
  });
});
