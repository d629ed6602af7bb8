import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import type { LabState } from '../../src/core/state/model.ts';
import { pendingGuestUpdates } from '../../src/core/guest/pending.ts';
import { converge } from '../../src/engine/commands/nodes/apply.ts';
import type { EnginePorts } from '../../src/engine/runtime/ports.ts';
import { bringUp, lab, twoNodes, upRequest, valueOf } from '../unit/engine/lab.ts';
import { modelPorts } from '../fakes/model-ports.ts';
import { buildCrashCli } from './crash-build.ts';
import { ChainRunner } from './chain-runner.ts';
import { endState } from './model/end-state.ts';
import { type FakeLab, openFakeLab } from './fake-lab.ts';
import { expectNoDuplicateVms } from './lab-state.ts';
import { withCrashPoints } from './crash-ports.ts';
import { createCrashTrigger } from './crash-trigger.ts';
import { cloneLab } from './model/clone-lab.ts';
import { releaseTest } from '../setup/tiers.ts';
import { sample, upTo } from './sample.ts';
import { expectModelSuggestionsParse } from './suggestions.ts';

const manifest = `all:
  vars: { vm_image: local-empty, vm_cpu: 1, vm_mem: 256MiB, vm_disk: 1GiB, vm_disks: [] }
  hosts:
    10.10.10.10: { nodename: meta }
    10.10.10.11: { nodename: node-1 }
`;
const recreate = { words: ['recreate', 'node-1', '--yes'] };

let fakeLab: FakeLab;

async function runOk(words: readonly string[]): Promise<void> {
  const ended = await fakeLab.lab.run(words, { env: fakeLab.env });
  expect(ended.exit, ended.stderr).toBe(0);
}

const documentNow = (): LabState => fakeLab.lab.state();

/** The peer keys last sent to the control node, and the expected keys. */
function keys() {
  const { nodes } = documentNow();
  const file = join(fakeLab.lab.folder, 'programs', `guest-${nodes['meta']?.uuid}.told`);
  const told = existsSync(file)
    ? readFileSync(file, 'utf8')
        .split('\n')
        .filter((line) => line.startsWith('peer '))
    : [];
  const key = nodes['node-1']?.hostKey.outputs['publicKey'];
  return { told, wanted: [`peer node-1,10.10.10.11 ${key}`] };
}

function pendingUpdates(): readonly string[] {
  const state = documentNow();
  return Object.values(state.nodes).flatMap((node) => pendingGuestUpdates(node, state));
}

releaseTest('on the fake QEMU, up completes a peer introduction killed at any point, and nothing is lost', async () => {
  fakeLab = await openFakeLab(manifest, (await buildCrashCli()).path);
  onTestFinished(fakeLab.close);
  await runOk(['up']);
  const runner = new ChainRunner(fakeLab);
  const whole = await runner.run(recreate);
  expect(whole.exit, whole.stderr).toBe(0);
  expect(keys().told).toEqual(keys().wanted);
  const control = { ...documentNow().nodes['meta'] };
  // Only the peer introduction and the end of the operation follow the last removal.
  const from = 1 + whole.points.findLastIndex((point) => point.includes('remove_other_life'));
  expect(from).toBeGreaterThan(0);
  const step = whole.points.slice(from);
  expect(step.filter((point) => point.includes('guest.runScript'))).toHaveLength(2);
  for (let at = from + 1; at <= whole.points.length; at += 1) {
    const killed = await runner.run(recreate, { at });
    const name = `killed ${killed.points.at(-1)}`;
    expect(killed.signal, name).toBe('SIGKILL');
    await runOk(['up']);
    expect({ pendingUpdates: pendingUpdates(), told: keys().told }, name).toEqual({
      pendingUpdates: [],
      told: keys().wanted,
    });
    expectNoDuplicateVms(fakeLab);
    const { uuid, process: vm, guestSetup } = documentNow().nodes['meta'] ?? {};
    expect({ uuid, vm }, name).toEqual({ uuid: control.uuid, vm: control.process });
    expect(guestSetup?.state, name).toBe('complete');
  }
});

test('on the model host, a rerun or up completes a peer introduction killed at any point', async () => {
  const again = {
    recreate: (ports: EnginePorts) => converge(ports, upRequest(twoNodes, { command: 'recreate', scope: ['node-1'] })),
    up: (ports: EnginePorts) => converge(ports, upRequest(twoNodes)),
  };
  const begun = lab();
  await bringUp(begun, twoNodes);
  const whole = cloneLab(begun);
  const points: string[] = [];
  const counted = { reach: (point: string) => Promise.resolve(void points.push(point)) };
  valueOf(await again.recreate(withCrashPoints(whole.ports, counted)));
  const right = endState(whole.host, whole.store.history.at(-1));
  const from = 1 + points.findLastIndex((point) => point.includes('remove_other_life'));
  expect(from).toBeGreaterThan(0);
  expect(points.slice(from).filter((point) => point.includes('guest.runScript'))).toHaveLength(2);
  for (const next of ['recreate', 'up'] as const) {
    for (const at of sample(upTo(points.length).slice(from), 3)) {
      const it = cloneLab(begun);
      const trigger = createCrashTrigger(at);
      await Promise.race([again.recreate(withCrashPoints(it.ports, trigger)), trigger.death]);
      await expectModelSuggestionsParse(it, `killed at ${at}`);
      const ended = valueOf(await again[next](modelPorts(it.host, { store: it.store, pid: 3 })));
      const name = `killed ${points[at - 1]}, then ${next}`;
      expect(ended.status, name).toBe('complete');
      expect(endState(it.host, it.store.history.at(-1)), name).toEqual(right);
    }
  }
});
