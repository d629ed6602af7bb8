import { describe, expect, test } from 'vitest';
import { fail, failure } from '../../../../src/core/errors/result.ts';
import { describeFailure } from '../../../../src/core/errors/catalog.ts';
import { converge } from '../../../../src/engine/converge/converge.ts';
import { destroy, previewDestruction, purge } from '../../../../src/engine/lifecycle/destroy.ts';
import { stop } from '../../../../src/engine/lifecycle/lifecycle.ts';
import { modelPorts } from '../../../fakes/model-ports.ts';
import { bringUp, lab, startedLab, stateRequest, twoNodes, upRequest, valueOf } from '../lab.ts';
import { modelLabHome } from '../../../fakes/model-paths.ts';

const hashOf = async (fixture, command, changes = {}) =>
  valueOf(await previewDestruction(fixture.ports, { command, request: stateRequest(changes) })).planHash;

const threeNodes = `${twoNodes}    10.10.10.12: { nodename: node-2, vm_disks: [] }\n`;

describe('a destroy plan', () => {
  test('is applied if it matches the reviewed plan', async () => {
    const fixture = await startedLab(twoNodes);
    const expectPlan = await hashOf(fixture, 'destroy', { scope: ['meta'] });
    const report = valueOf(await destroy(fixture.ports, stateRequest({ scope: ['meta'], expectPlan })));
    expect(report.status).toBe('complete');
    const whole = await hashOf(fixture, 'purge');
    expect(valueOf(await purge(fixture.ports, stateRequest({ expectPlan: whole }))).status).toBe('complete');
  });

  test.each(['destroy', 'purge'])(
    '%s is refused with the difference if the plan changed after review',
    async (command) => {
      const fixture = await startedLab(twoNodes);
      const expectPlan = await hashOf(fixture, command);
      await bringUp(fixture, threeNodes);
      const before = { effects: [...fixture.host.effects], commits: fixture.store.history.length };
      const act = command === 'purge' ? purge : destroy;
      const refused = await act(fixture.ports, stateRequest({ expectPlan }));
      expect(refused).toMatchObject({
        failures: [{ reason: 'plan_changed', nodes: ['node-2'], shared: null, next: [command, '--dry-run'] }],
      });
      const words = refused.ok ? [] : refused.failures.map((each) => describeFailure(each).message);
      expect(words.join()).toContain('to be destroyed, with 1 disk to delete and 0 to keep');
      expect({ effects: fixture.host.effects, commits: fixture.store.history.length }).toEqual(before);
    },
  );
});

describe('a confirmation', () => {
  test('that was mistyped reports the actual and expected answers', async () => {
    const fixture = await startedLab(twoNodes);
    const ports = modelPorts(fixture.host, { store: fixture.store, answer: { kind: 'declined', typed: 'node-1' } });
    expect(await destroy(ports, stateRequest({ yes: false, scope: ['meta'] }))).toEqual({
      ok: false,
      failures: [{ reason: 'declined', command: 'destroy', typed: 'node-1', expected: 'meta' }],
    });
  });
});

test('retained disks of earlier nodes are deleted only with the whole lab and on request', async () => {
  const fixture = await startedLab(twoNodes);
  const { retained } = valueOf(await destroy(fixture.ports, stateRequest({ scope: ['meta'] })));
  const file = `${modelLabHome}/${retained[0]?.file ?? ''}`;
  valueOf(await destroy(fixture.ports, stateRequest()));
  expect(fixture.host.files.has(file)).toBe(true);
  const report = valueOf(await destroy(fixture.ports, stateRequest({ deletePersistent: true })));
  expect(report).toMatchObject({ status: 'complete', retained: [] });
  expect(fixture.host.files.has(file)).toBe(false);
  expect(valueOf(await destroy(fixture.ports, stateRequest({ deletePersistent: true }))).operationId).toBeNull();
});

test('destroy finishes after stop --force kills the VM that blocked it', async () => {
  const fixture = await startedLab(twoNodes);
  fixture.host.failing.set('stop meta', [
    { reason: 'stop_unconfirmed', node: 'meta', detail: 'its monitor is silent', remedy: 'force' },
  ]);
  expect(valueOf(await destroy(fixture.ports, stateRequest({ scope: ['meta'] }))).status).toBe('error');
  const forced = valueOf(await stop(fixture.ports, stateRequest({ scope: ['meta'], force: true })));
  expect(forced.nodes.map(({ action }) => action)).toEqual(['stopped']);
  expect(valueOf(await destroy(fixture.ports, stateRequest({ scope: ['meta'] }))).status).toBe('complete');
});

test('a persistent disk that was never created is not retained and blocks nothing', async () => {
  const fixture = lab();
  const broken = {
    ...fixture.ports.hypervisor,
    createDisk: () => Promise.resolve(fail(failure('disk_full', { path: 'disks', mountPoint: '/' }))),
  };
  const report = valueOf(await converge({ ...fixture.ports, hypervisor: broken }, upRequest(twoNodes)));
  expect(report.failures.map(({ stage }) => stage)).toEqual(['create_data_disk']);
  const ended = valueOf(await destroy(fixture.ports, stateRequest({ scope: ['meta'] })));
  expect(ended).toMatchObject({ status: 'complete', retained: [] });
  expect((await bringUp(fixture, twoNodes)).status).toBe('complete');
});
