import { describe, expect, test } from 'vitest';
import { stepActions } from '../../../../src/core/plan/steps.ts';
import { mapResources } from '../../../../src/core/state/resources.ts';
import { dataDisk, buildResource, recordOf, buildNode } from './model-lab.ts';

const kept = { ...dataDisk, id: 'pg', path: '/pg', persistent: true };
const spec = { ...buildNode('node-1', 11).spec, disks: [dataDisk, kept], control: false };

function actions(grant, record, vm = 'not_running') {
  const authorized = { ...grant, node: spec.name };
  return stepActions(authorized, { record, vm, guest: 'not_asked' }).map((action) =>
    'disk' in action ? `${action.kind} ${action.disk}` : action.kind,
  );
}

function withPart(record, kind, change) {
  return mapResources(record, (each) => (each.kind === kind ? { ...each, ...change } : each));
}

const create = { kind: 'create' };
const destroy = { kind: 'destroy', force: false, deletePersistent: false };
const wholeCreation = [
  'write_node_record',
  'create_host_key',
  'create_root_disk',
  'create_data_disk data',
  'create_data_disk pg',
  'write_seed',
  'start_vm',
  'set_up_guest',
];

describe('a creation', () => {
  const pending = recordOf(spec, { phase: 'creating', state: 'pending' });

  test('records the node first and contacts the guest last', () => {
    expect(actions(create, pending)).toEqual(wholeCreation);
  });

  test('has a variable store only under UEFI', () => {
    const uefi = { ...pending, firmwareVars: buildResource('firmware_vars', 'pending') };
    expect(actions(create, uefi)).toEqual([
      ...wholeCreation.slice(0, 6),
      'create_firmware_vars',
      ...wholeCreation.slice(6),
    ]);
  });

  test.each(['pending', 'claimed', 'error', 'lost', 'running'])(
    'resumes by skipping complete resources and running those that are %s',
    (state) => {
      const begun = withPart(withPart(pending, 'node_record', { state: 'complete' }), 'host_key', {
        state: 'complete',
      });
      const stopped = withPart(begun, 'root_disk', { state });
      expect(actions(create, stopped)).toEqual(wholeCreation.slice(2));
    },
  );

  test('starts a VM that has exited and leaves a running VM alone', () => {
    const made = withPart(recordOf(spec, { phase: 'creating' }), 'guest', { state: 'error' });
    expect(actions(create, made, 'not_running')).toEqual(['start_vm', 'set_up_guest']);
    expect(actions(create, made, 'running')).toEqual(['set_up_guest']);
  });

  test('is never planned from incomplete information', () => {
    expect(() => actions(create, pending, 'unknown')).toThrow(/without evidence/);
  });
});

describe('an existing node', () => {
  const whole = recordOf(spec);
  const stopped = withPart(whole, 'vm', { outputs: { power: 'stopped' } });

  test.each(['converge', 'start'])('%s starts a stopped VM and finishes incomplete steps', (kind) => {
    expect(actions({ kind }, whole, 'running')).toEqual([]);
    expect(actions({ kind }, stopped, 'not_running')).toEqual(['start_vm', 'set_up_guest']);
    expect(actions({ kind }, withPart(whole, 'guest', { state: 'error' }), 'running')).toEqual(['set_up_guest']);
  });

  test('stop is skipped only if state and observation agree', () => {
    const stop = { kind: 'stop', force: false };
    expect(actions(stop, stopped, 'not_running')).toEqual([]);
    expect(actions(stop, stopped, 'running')).toEqual(['stop_vm']);
    expect(actions(stop, stopped, 'unknown')).toEqual(['stop_vm']);
    expect(actions(stop, whole, 'not_running')).toEqual(['stop_vm']);
  });
});

describe('a destruction', () => {
  const whole = recordOf(spec);
  const everything = [
    'stop_vm',
    'remove_runtime',
    'remove_root_disk',
    'remove_data_disk data',
    'retain_data_disk pg',
    'remove_seed',
    'remove_host_key',
    'remove_node_record',
  ];

  test.each(['error', 'lost', 'running', 'complete', 'pending', 'claimed'])(
    'does not assume that a resource marked %s is deleted',
    (state) => {
      const record = withPart(withPart(whole, 'vm', { state }), 'root_disk', { state });
      expect(actions(destroy, record)).toEqual(everything);
    },
  );

  test('skips deleted and retained resources', () => {
    const half = withPart(withPart(whole, 'vm', { state: 'destroyed' }), 'root_disk', { state: 'destroyed' });
    const disks = half.disks.map((each) => (each.disk === 'pg' ? { ...each, state: 'retained' } : each));
    const left = ['remove_runtime', 'remove_data_disk data', 'remove_seed', 'remove_host_key', 'remove_node_record'];
    expect(actions(destroy, { ...half, disks })).toEqual(left);
  });

  test('retains a disk only if it may have been created', () => {
    const never = withPart(whole, 'data_disk', { state: 'pending' });
    expect(actions(destroy, never)).toEqual(expect.arrayContaining(['remove_data_disk data', 'remove_data_disk pg']));
    const maybe = withPart(whole, 'data_disk', { state: 'error' });
    expect(actions(destroy, maybe)).toContain('retain_data_disk pg');
  });

  test('removes the variable store if present', () => {
    const uefi = { ...whole, firmwareVars: buildResource('firmware_vars', 'complete') };
    expect(actions(destroy, uefi)).toContain('remove_firmware_vars');
  });

  test('passes force to the stop step', () => {
    const [stop] = stepActions(
      { ...destroy, force: true, node: spec.name },
      {
        record: whole,
        vm: 'unknown',
        guest: 'not_asked',
      },
    );
    expect(stop).toEqual({ kind: 'stop_vm', node: 'node-1', uuid: whole.uuid, force: true });
  });
});
