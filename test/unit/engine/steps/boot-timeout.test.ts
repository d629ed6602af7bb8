import { expect, test } from 'vitest';
import { withoutHost } from '../../../../src/core/archive/portable.ts';
import { restart, start } from '../../../../src/engine/lifecycle/lifecycle.ts';
import { restoreSnapshot } from '../../../../src/operations/snapshot/restore.ts';
import { saveSnapshot } from '../../../../src/operations/snapshot/save.ts';
import { sha256 } from '../../../fakes/model-ports.ts';
import { cachedUp, labWithTemplate } from '../cached-lab.ts';
import { copyInto, otherLab, sendFrozen } from '../copy.ts';
import { lab, resolved, stateRequest, valueOf } from '../lab.ts';
import { apply, withSteps } from '../provision/steps-lab.ts';

const manifest = (time) => withSteps([], { vars: time === undefined ? '' : `vm_boot_timeout: ${time}` });

/** Runs a command, and returns the limits in minutes for the login and the setup of db-1. */
async function limitsOf({ ports }, command) {
  let limits = [];
  const awaitReady = (target, wait, work) => {
    if (target.name === 'db-1') limits = [wait.timeoutMs / 60_000, work.timeoutMs / 60_000];
    return ports.guest.awaitReady(target, wait, work);
  };
  expect(valueOf(await command({ ...ports, guest: { ...ports.guest, awaitReady } })).status).toBe('complete');
  return limits;
}

const restartAll = (ports) => restart(ports, stateRequest());

test.each(['5400', '5400s', '90m', '90 minutes', '1.5h', '1H30M'])('vm_boot_timeout accepts %s', (time) => {
  expect(resolved(manifest(time)).nodes[0].bootTimeoutSeconds).toBe(5400);
});

test.each(['0', '-5', '25h', 'soon'])('vm_boot_timeout refuses %s', (time) => {
  expect(() => resolved(manifest(time))).toThrow('bad_setting');
});

test('each command that applies a manifest uses its timeout at once', async () => {
  const it = lab();
  for (const [index, command] of ['up', 'reload', 'recreate', 'resize'].entries()) {
    const text = manifest(`${30 + index}m`).replace('256MiB', command === 'resize' ? '192MiB' : '256MiB');
    expect(await limitsOf(it, (ports) => apply(ports, text, { command })), command).toEqual([30 + index, 30 + index]);
  }
});

test('up records and removes the timeout without touching a node', async () => {
  const it = lab();
  valueOf(await apply(it.ports, manifest()));
  for (const [time, limits] of [
    ['40m', [40, 40]],
    [undefined, [20, 3]],
  ]) {
    const { nodes } = valueOf(await apply(it.ports, manifest(time)));
    expect(nodes).toMatchObject(Array(2).fill({ outcome: 'unchanged', action: 'none' }));
    expect(valueOf(await apply(it.ports, manifest(time))).operationId).toBeNull();
    expect(await limitsOf(it, restartAll)).toEqual(limits);
  }
});

test('a restore and a clone use the current timeout, and an archive has none', async () => {
  const [it, clone] = [lab(), otherLab()];
  const snapshot = stateRequest({ name: 's', diskOnly: false, wait: true });
  valueOf(await apply(it.ports, manifest()));
  valueOf(await saveSnapshot(it.ports, snapshot));
  valueOf(await apply(it.ports, manifest('40m')));
  expect(await limitsOf(it, (ports) => restoreSnapshot(ports, snapshot))).toEqual([40, 40]);
  const frozen = await sendFrozen(it, clone);
  valueOf(await copyInto(clone.ports, frozen));
  expect(await limitsOf(clone, (ports) => start(ports, stateRequest()))).toEqual([40, 40]);
  expect(JSON.stringify(withoutHost(frozen, sha256))).not.toContain('bootTimeout');
});

test('a template fits a manifest with another timeout', async () => {
  const it = await labWithTemplate(manifest('30m'));
  const up = async (ports) => {
    const report = await cachedUp(ports, manifest('40m'));
    expect(valueOf(report).cache.result).toBe('hit');
    return report;
  };
  expect(await limitsOf(it, up)).toEqual([40, 40]);
});
