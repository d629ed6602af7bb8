import { beforeEach, describe, expect, test } from 'vitest';
import { describeFailure } from '../../../../src/core/errors/catalog.ts';
import { ok } from '../../../../src/core/errors/result.ts';
import { converge } from '../../../../src/engine/converge/converge.ts';
import { start, stop } from '../../../../src/engine/lifecycle/lifecycle.ts';
import { status } from '../../../../src/engine/inspect/status.ts';
import { warningText, warningTexts } from '../../../fakes/warning-text.ts';
import { lab, oneNode, reasonsOf, startedLab, stateRequest, twoNodes, upRequest, valueOf } from '../lab.ts';
import { positionOf } from '../../../fakes/position.ts';

const mib = 2 ** 20;
const base = oneNode.replace('256MiB', '512MiB');
const larger = sized('vm_cpu: 3, vm_mem: 1GiB, vm_disk: 2GiB');

function sized(sizes, text = base) {
  return text.replace('vm_cpu: 1, vm_mem: 512MiB, vm_disk: 1GiB', sizes);
}

let fixture;
beforeEach(async () => {
  fixture = await startedLab(base);
});

function resize(text, changes = {}) {
  return converge(fixture.ports, upRequest(text, { command: 'resize', ...changes }));
}

const record = (name = 'meta') => fixture.store.history.at(-1)?.nodes[name];

function applied() {
  return fixture.store.history.at(-1)?.lab?.applied['meta']?.spec;
}

function vm() {
  const [only] = fixture.host.vms.values();
  return only;
}

async function progress() {
  return valueOf(await status(fixture.ports, { scope: null })).nodes[0]?.resize ?? null;
}

describe('a running node', () => {
  test('grows live, disks first, and records the new sizes after each resource is confirmed', async () => {
    const { pid } = vm()?.identity ?? {};
    const report = valueOf(await resize(larger));
    expect(report).toMatchObject({ status: 'complete', nodes: [{ action: 'resized', state: 'running', ready: true }] });
    expect(report.steps.map((step) => step.kind)).toEqual([
      'grow_root_disk',
      'plug_cpus',
      'set_memory',
      'grow_guest_disks',
      'set_up_guest',
    ]);
    expect(vm()).toMatchObject({ identity: { pid }, cpus: 3, memoryBytes: 1024 * mib });
    const sizes = { cpus: 3, memoryBytes: 1024 * mib, rootDiskBytes: 2048 * mib };
    expect([applied(), record().spec]).toEqual([expect.objectContaining(sizes), expect.objectContaining(sizes)]);
    expect(valueOf(await resize(larger))).toMatchObject({ operationId: null, nodes: [] });
    expect(valueOf(await converge(fixture.ports, upRequest(larger)))).toMatchObject({ operationId: null });
  });

  test('releases memory live but restarts to remove CPUs', async () => {
    valueOf(await resize(larger));
    const fewer = sized('vm_cpu: 3, vm_mem: 768MiB, vm_disk: 2GiB');
    expect(valueOf(await resize(fewer)).steps.map((step) => step.kind)).toEqual(['set_memory', 'set_up_guest']);
    const report = valueOf(await resize(sized('vm_cpu: 1, vm_mem: 768MiB, vm_disk: 2GiB')));
    expect(report.steps.map((step) => step.kind)).toEqual(['stop_vm', 'start_vm', 'set_up_guest']);
    expect(vm()).toMatchObject({ state: 'running', cpus: 1, memoryBytes: 768 * mib });
  });

  test('restarts to shrink below its boot memory, or with --restart', async () => {
    const less = valueOf(await resize(sized('vm_cpu: 1, vm_mem: 256MiB, vm_disk: 1GiB')));
    expect(less.steps[0]).toMatchObject({ kind: 'stop_vm' });
    const asked = valueOf(await resize(sized('vm_cpu: 2, vm_mem: 256MiB, vm_disk: 1GiB'), { restart: true }));
    expect(asked.steps[0]).toMatchObject({ kind: 'stop_vm' });
    expect(vm()).toMatchObject({ cpus: 2, memoryBytes: 256 * mib });
  });

  test.each([
    [2, 'plug_cpus'],
    [3, 'stop_vm'],
  ])('whose kernel allows two CPUs gets %i by %s', async (cpus, kind) => {
    const awaitReady = async (...args) => {
      const ready = valueOf(await fixture.ports.guest.awaitReady(...args));
      return ok({ ...ready, info: { ...ready.info, possibleCpus: 2 } });
    };
    valueOf(await stop(fixture.ports, stateRequest()));
    valueOf(await start({ ...fixture.ports, guest: { ...fixture.ports.guest, awaitReady } }, stateRequest()));
    const report = valueOf(await resize(base.replace('vm_cpu: 1', `vm_cpu: ${cpus}`)));
    expect(report.steps[0]).toMatchObject({ kind });
    expect(vm()).toMatchObject({ cpus });
  });

  test.each([
    [true, 'set_memory'],
    [false, 'stop_vm'],
  ])('whose guest reports a memory driver as %s gets more memory by %s', async (hasMemoryDriver, kind) => {
    const awaitReady = async (...args) => {
      const ready = valueOf(await fixture.ports.guest.awaitReady(...args));
      return ok({ ...ready, info: { ...ready.info, hasMemoryDriver } });
    };
    valueOf(await stop(fixture.ports, stateRequest()));
    valueOf(await start({ ...fixture.ports, guest: { ...fixture.ports.guest, awaitReady } }, stateRequest()));
    const report = valueOf(await resize(base.replace(/vm_mem: \w+/u, 'vm_mem: 2GiB')));
    expect(report.steps[0]).toMatchObject({ kind });
    expect(vm()).toMatchObject({ memoryBytes: 2048 * mib });
  });

  test('restarts on the second attempt if the first discovered the CPU limit of its kernel', async () => {
    const runScript = () => Promise.resolve(ok({ exitStatus: 0, stdout: 'cpus 1\npossible 1\n', stderr: '' }));
    const manifest = base.replace('vm_cpu: 1', 'vm_cpu: 2');
    await converge(
      { ...fixture.ports, guest: { ...fixture.ports.guest, runScript } },
      upRequest(manifest, { command: 'resize' }),
    );
    expect(applied()).toMatchObject({ cpus: 1 });
    expect(valueOf(await resize(manifest)).steps[0]).toMatchObject({ kind: 'stop_vm' });
    expect(applied()).toMatchObject({ cpus: 2 });
  });

  test('is not stopped if the requested memory exceeds host memory', async () => {
    const resources = { ...fixture.ports.resources, memory: () => ({ totalBytes: 2 ** 30, availableBytes: 2 ** 30 }) };
    const desired = upRequest(sized('vm_cpu: 1, vm_mem: 2GiB, vm_disk: 1GiB'), { command: 'resize' });
    for (const restart of [false, true]) {
      expect(reasonsOf(await converge({ ...fixture.ports, resources }, { ...desired, restart }))).toEqual([
        'memory_short',
      ]);
    }
    expect(fixture.host.effects).toEqual([]);
    expect(vm()).toMatchObject({ state: 'running', memoryBytes: 512 * mib });
  });

  test('is not stopped without notice if the state recorded it as stopped', async () => {
    valueOf(await resize(larger));
    valueOf(await stop(fixture.ports, stateRequest()));
    const stopped = fixture.store.history.at(-1);
    valueOf(await start(fixture.ports, stateRequest()));
    const behind = record();
    const stoppedVm = stopped.nodes['meta'].vm;
    const last = fixture.store.history.at(-1);
    valueOf(await fixture.store.commit(last, { ...last, nodes: { meta: { ...behind, vm: stoppedVm } } }));
    expect(reasonsOf(await resize(base.replace('1GiB', '2GiB')))).toEqual(['resize_needs_restart']);
    expect(vm()?.state).toBe('running');
  });
});

describe('growing a data disk of a running node', () => {
  const grown = base.replace('size: 1GiB', 'size: 2GiB');
  const warnings = () =>
    fixture.ports.seen.flatMap((event) => (event.kind === 'warning' ? [warningText(event.warning)] : []));
  const dataPart = () => record().disks[0]?.outputs;

  test('succeeds with a warning if the disk is not mounted', async () => {
    fixture.host.growthBlocker.set('data', 'unmounted');
    const report = valueOf(await resize(grown));
    expect(report).toMatchObject({ status: 'complete', nodes: [{ action: 'resized' }] });
    const text = expect.stringMatching(/^vm_disks\[\/data\]\.size: .*no whole-disk file system is mounted/u);
    expect([warningTexts(report.nodes[0]?.warnings), await progress(), applied()?.disks[0]?.sizeBytes]).toEqual([
      [text],
      null,
      2048 * mib,
    ]);
    expect(warningTexts(valueOf(await status(fixture.ports, { scope: null })).nodes[0]?.warnings)).toEqual([text]);
    // The disk does not block other resizes, and `up` expands it when possible.
    expect(valueOf(await resize(grown.replace('vm_cpu: 1', 'vm_cpu: 2'))).status).toBe('complete');
    fixture.host.growthBlocker.clear();
    const up = valueOf(await converge(fixture.ports, upRequest(grown.replace('vm_cpu: 1', 'vm_cpu: 2'))));
    expect(up.steps.at(-1)?.kind).toBe('grow_guest_disks');
    expect([up.nodes[0]?.warnings, dataPart()]).toEqual([[], expect.objectContaining({ growthDue: false })]);
  });

  test('warns only once if the user must expand the contents manually', async () => {
    fixture.host.growthBlocker.set('data', 'foreign');
    expect(valueOf(await resize(grown)).status).toBe('complete');
    expect(warnings()).toEqual([expect.stringMatching(/Grow the contents manually in the guest$/u)]);
    expect(valueOf(await converge(fixture.ports, upRequest(grown))).status).toBe('complete');
    expect([warnings().length, dataPart()]).toEqual([1, expect.objectContaining({ growthDue: false })]);
  });

  test('fails if the mounted filesystem does not grow', async () => {
    fixture.host.growthBlocker.set('data', 'failed resize2fs: no');
    const { failures } = valueOf(await resize(grown));
    expect(failures[0]?.failure).toMatchObject({ reason: 'resize_unfinished', detail: 'resize2fs: no' });
    expect([applied()?.disks[0]?.sizeBytes, warnings()]).toEqual([1024 * mib, []]);
    // Other commands succeed, with a warning for as long as the problem lasts.
    fixture.host.growthBlocker.set('data', 'failed resize2fs: no');
    const warned = {
      warnings: [
        {
          reason: 'file_system_not_grown',
          variable: 'vm_disks[/data].size',
          problem: 'the file system did not grow with the disk: resize2fs: no',
        },
      ],
    };
    expect(valueOf(await start(fixture.ports, stateRequest())).nodes).toMatchObject([warned]);
  });
});

describe('a partial resize', () => {
  const refused = { reason: 'vm_refused', node: 'meta', command: 'device_add', detail: 'no more' };

  test('records the requested and observed sizes until the guest uses its third CPU', async () => {
    fixture.host.guestLimits.cpus = 2;
    const report = valueOf(await resize(larger));
    expect(report).toMatchObject({ status: 'error', nodes: [{ action: 'failed' }] });
    expect(report.failures[0]?.failure).toMatchObject({ reason: 'resize_unfinished', asked: '3', seen: '2' });
    expect(applied()?.cpus).toBe(1);
    expect(await progress()).toEqual({
      sizes: [
        { path: 'vm_cpu', asked: 3, seen: 2 },
        { path: 'vm_mem', asked: '1GiB', seen: '512MiB' },
        { path: 'vm_disk', asked: '2GiB', seen: '2GiB' },
      ],
      next: ['resize', 'meta'],
    });
    expect(reasonsOf(await converge(fixture.ports, upRequest(larger)))).toEqual(['resize_required']);
    fixture.host.guestLimits.cpus = 4;
    // Without a manifest, the last requested sizes still apply.
    expect(valueOf(await resize(null))).toMatchObject({ status: 'complete', nodes: [{ action: 'resized' }] });
    expect([vm()?.cpus, applied()?.cpus, await progress()]).toEqual([3, 3, null]);
    expect(fixture.host.effects.filter((effect) => effect.startsWith('plug'))).toEqual(['plug meta 2', 'plug meta 3']);
  });

  test('suggests retrying or killing an unresponsive QEMU', async () => {
    const unreachable = { reason: 'vm_unreachable', node: 'meta', detail: 'greeting: nothing came' };
    fixture.host.failing.set('plug meta 2', [unreachable]);
    const [failed] = valueOf(await resize(larger)).failures;
    expect(describeFailure(failed.failure)).toMatchObject({
      reason: 'resize_unfinished',
      next: [
        ['resize', 'meta'],
        ['stop', '--force', 'meta'],
      ],
    });
  });

  test('keeps the first CPU if the second of three fails, and later adds only the rest', async () => {
    fixture.host.failing.set('plug meta 3', [refused]);
    const four = sized('vm_cpu: 4, vm_mem: 512MiB, vm_disk: 1GiB');
    expect(valueOf(await resize(four)).failures[0]?.failure).toMatchObject({ reason: 'resize_unfinished', seen: '2' });
    expect(await progress()).toMatchObject({ sizes: [{ path: 'vm_cpu', asked: 4, seen: 2 }] });
    expect(valueOf(await resize(four)).status).toBe('complete');
    expect(fixture.host.effects.filter((effect) => effect.startsWith('plug'))).toEqual(
      [2, 3, 3, 4].map((count) => `plug meta ${count}`),
    );
  });

  test('is reported if the guest accepts only part of the memory', async () => {
    fixture.host.guestLimits.memoryBytes = 700 * mib;
    const more = sized('vm_cpu: 1, vm_mem: 1GiB, vm_disk: 1GiB');
    expect(valueOf(await resize(more)).failures[0]?.failure).toMatchObject({ variable: 'vm_mem', seen: '700MiB' });
    expect(await progress()).toMatchObject({ sizes: [{ path: 'vm_mem', asked: '1GiB', seen: '700MiB' }] });
    fixture.host.guestLimits.memoryBytes = Infinity;
    expect(valueOf(await resize(more)).status).toBe('complete');
  });

  test('uses the requested sizes at the next start, by any command', async () => {
    fixture.host.failing.set('plug meta 2', [refused]);
    valueOf(await resize(larger));
    valueOf(await stop(fixture.ports, stateRequest()));
    valueOf(await start(fixture.ports, stateRequest()));
    expect(vm()).toMatchObject({ cpus: 3, memoryBytes: 1024 * mib });
    const report = valueOf(await resize(larger));
    expect(report).toMatchObject({ status: 'complete', nodes: [{ action: 'resized' }] });
    expect(report.steps.map((step) => step.kind)).not.toContain('stop_vm');
  });

  test('plans a new request from the actual sizes instead of the applied spec', async () => {
    fixture.host.guestLimits.cpus = 2;
    valueOf(await resize(sized('vm_cpu: 3, vm_mem: 512MiB, vm_disk: 1GiB')));
    const report = valueOf(await resize(base));
    expect(report.steps.map((step) => step.kind)).toEqual(['stop_vm', 'start_vm', 'set_up_guest']);
    expect([vm()?.cpus, applied()?.cpus, await progress()]).toEqual([1, 1, null]);
  });
});

test('a stopped node stays stopped after a resize and expands its disk at the next start', async () => {
  valueOf(await stop(fixture.ports, stateRequest()));
  const report = valueOf(await resize(larger));
  expect(report.steps.map((step) => step.kind)).toEqual(['grow_root_disk']);
  expect([vm(), applied()?.cpus, await progress()]).toEqual([undefined, 3, null]);
  const started = valueOf(await start(fixture.ports, stateRequest()));
  expect(started.steps.map((step) => step.kind)).toEqual(['start_vm', 'set_up_guest', 'grow_guest_disks']);
  expect(vm()).toMatchObject({ cpus: 3, memoryBytes: 1024 * mib });
  valueOf(await stop(fixture.ports, stateRequest()));
  expect(valueOf(await start(fixture.ports, stateRequest())).steps.map((step) => step.kind)).not.toContain(
    'grow_guest_disks',
  );
});

test('a failure on one node does not prevent resizing another', async () => {
  const two = twoNodes.replace('256MiB', '512MiB');
  valueOf(await converge(fixture.ports, upRequest(two)));
  const failing = { reason: 'vm_outcome_unknown', node: 'node-1', command: 'device_add', detail: 'gone' };
  fixture.host.failing.set('plug node-1 2', [failing]);
  const report = valueOf(await resize(sized('vm_cpu: 2, vm_mem: 512MiB, vm_disk: 1GiB', two)));
  expect(report.status).toBe('partial');
  expect(report.nodes.map((node) => node.action)).toEqual(['resized', 'failed']);
  expect([record().spec.cpus, record('node-1').spec.cpus]).toEqual([2, 1]);
});

test('a VM without CPU hotplug restarts, as its plan announces', async () => {
  const uefi = { code: '/code.fd', varsTemplate: '/vars.fd', varsBytes: 2 ** 17 };
  const features = valueOf(await fixture.ports.hypervisor.features('arm64'));
  const image = valueOf(await fixture.ports.images.resolve('local-mini', 'amd64'));
  const arm = lab();
  const ports = {
    ...arm.ports,
    images: {
      ...arm.ports.images,
      resolve: () => Promise.resolve({ ok: true, value: { ...image, arch: 'arm64' } }),
    },
    hypervisor: {
      ...arm.ports.hypervisor,
      features: () => Promise.resolve({ ok: true, value: { ...features, firmwares: [uefi] } }),
    },
  };
  valueOf(await converge(ports, upRequest(base)));
  const more = upRequest(sized('vm_cpu: 2, vm_mem: 512MiB, vm_disk: 1GiB'), { command: 'resize' });
  const report = valueOf(await converge(ports, more));
  expect(report.steps.map((step) => step.kind)).toEqual(['stop_vm', 'start_vm', 'set_up_guest']);
  expect([...arm.host.vms.values()][0]?.cpus).toBe(2);
});

test('a missing BIOS blocks a resize by restart but not a live resize', async () => {
  const features = valueOf(await fixture.ports.hypervisor.features('amd64'));
  const bare = { ...features, biosProblem: 'bios-256k.bin is gone' };
  const hypervisor = { ...fixture.ports.hypervisor, features: () => Promise.resolve(ok(bare)) };
  const ports = { ...fixture.ports, hypervisor };
  const smaller = sized('vm_cpu: 1, vm_mem: 256MiB, vm_disk: 1GiB');
  const refused = await converge(ports, upRequest(smaller, { command: 'resize' }));
  expect(reasonsOf(refused)).toEqual(['bios_missing']);
  expect(fixture.host.effects).toEqual([]);
  expect((await converge(ports, upRequest(larger, { command: 'resize' }))).ok).toBe(true);
});

describe('the memory of a running guest', () => {
  const memoryOfVm = () => [...fixture.host.vms.values()][0]?.memoryBytes;

  test('shrinking memory below the needs of a running guest is refused before any change', async () => {
    valueOf(await resize(larger));
    const before = fixture.store.history.at(-1);
    const less = sized('vm_cpu: 3, vm_mem: 512MiB, vm_disk: 4GiB');
    fixture.host.effects.length = 0;
    // The guest sees 992 MiB, and 64 MiB must stay free after 512 MiB are removed.
    fixture.host.usedMemoryBytes = 417 * mib;
    const refused = await resize(less);
    expect(refused).toMatchObject({
      failures: [{ reason: 'memory_in_use', takenBytes: 512 * mib, usedBytes: 417 * mib, availableBytes: 575 * mib }],
    });
    expect(refused.ok ? [] : refused.failures.flatMap((each) => describeFailure(each).next)).toEqual([
      ['resize', '--restart', 'meta'],
    ]);
    expect([fixture.host.effects, fixture.store.history.at(-1)]).toEqual([['script report meta'], before]);
    fixture.host.usedMemoryBytes -= mib;
    expect(valueOf(await resize(less)).steps.map((step) => step.kind)).toContain('set_memory');
    expect(memoryOfVm()).toBe(512 * mib);
  });

  test('guest memory use is not queried when the node grows or restarts', async () => {
    valueOf(await resize(larger));
    fixture.host.usedMemoryBytes = 900 * mib;
    valueOf(await resize(sized('vm_cpu: 3, vm_mem: 2GiB, vm_disk: 2GiB')));
    valueOf(await resize(sized('vm_cpu: 3, vm_mem: 512MiB, vm_disk: 2GiB'), { restart: true }));
    expect(fixture.host.effects).not.toContain('script report meta');
    expect(memoryOfVm()).toBe(512 * mib);
  });

  test('memory is not reduced if the guest is unreachable', async () => {
    valueOf(await resize(larger));
    const before = fixture.store.history.at(-1);
    const late = { reason: 'guest_not_ready', node: 'meta', waitedMs: 0, lastError: 'connection refused' };
    fixture.host.failing.set('script report meta', [late]).set('ready meta', [late]);
    expect(reasonsOf(await resize(sized('vm_cpu: 3, vm_mem: 512MiB, vm_disk: 2GiB')))).toEqual(['guest_not_ready']);
    expect(fixture.store.history.at(-1)).toEqual(before);
  });

  test('resize waits for a rebooting guest, both before and after changing the VM', async () => {
    valueOf(await resize(larger));
    const booting = { reason: 'guest_not_ready', node: 'meta', waitedMs: null, lastError: 'connection reset' };
    const scripts = ['report', 'online-cpus', 'online-memory'].map((name) => `script ${name} meta`);
    for (const script of scripts) fixture.host.failing.set(script, [booting]);
    fixture.host.effects.length = 0;
    valueOf(await resize(sized('vm_cpu: 4, vm_mem: 512MiB, vm_disk: 2GiB')));
    const waited = (script) => fixture.host.effects[positionOf(fixture.host.effects, script) + 1];
    expect(scripts.map(waited)).toEqual(scripts.map(() => 'ready meta'));
    expect(memoryOfVm()).toBe(512 * mib);
  });
});
