import { expect, test } from 'vitest';
import { fail, failure, ok } from '../../../../src/core/errors/result.ts';
import { doctor } from '../../../../src/operations/host/doctor.ts';
import { doctorJson, doctorText } from '../../../../src/operations/host/doctor-view.ts';
import { modelPackages } from '../../../fakes/model-packages.ts';
import { modelFeatures } from '../../../fakes/model-hypervisor.ts';
import { lab, startedLab, twoNodes } from '../lab.ts';
import { onTerminal } from '../../ui/terminal.ts';

const drawn = { commandOptions: { file: null, home: null }, color: false };

function look(lacks = [], change = () => ({})) {
  const { ports } = lab();
  return doctor({ ...ports, ...change(ports), packages: modelPackages(lacks) });
}

test('a fully equipped host passes, and each check reports its finding', async () => {
  const report = await look();
  expect(report.ready).toBe(true);
  expect(report.findings.filter(({ state, saw }) => state !== 'ok' || saw === null)).toEqual([]);
  const lines = doctorText(report, drawn).split('\n');
  expect(lines.filter((line) => !line.startsWith(' '))).toHaveLength(report.findings.length + 1);
  expect(lines[0]).toMatch(/^ok {7}QEMU {11}\S/u);
  expect(lines.at(-1)).toBe('this host can run labs');
});

test('a non-root user is told about the extra requirements for building Debian', async () => {
  const { findings } = await look(['newuidmap']);
  const failures = [{ reason: 'tool_missing', tool: 'newuidmap', packages: 'uidmap' }];
  expect(findings.filter(({ state }) => state !== 'ok')).toMatchObject([{ name: 'debian recipe', failures }]);
});

test('optional requirements are reported as limits and mandatory ones as missing, each with a remedy', async () => {
  const limited = await look(['mcopy', 'mmdebstrap']);
  expect(limited.ready).toBe(true);
  expect(limited.findings.filter(({ state }) => state === 'limited').map(({ name }) => name)).toEqual([
    'mini recipe',
    'debian recipe',
  ]);
  const missing = await look(['ssh', 'ssh-keygen']);
  expect(missing.ready).toBe(false);
  expect(doctorText(missing, drawn)).toContain(`missing  programs       needs the programs for VMs and SSH access
         ssh is not installed or not on PATH (package openssh-client)
         ssh-keygen is not installed or not on PATH (package openssh-client)
`);
  expect(doctorText(missing, drawn).match(/next: .*/gu)).toEqual(['next: paddock setup']);
  expect(doctorJson(missing, drawn.commandOptions).checks.find(({ name }) => name === 'programs')).toMatchObject({
    state: 'missing',
    saw: null,
    problems: [{ reason: 'tool_missing', next: ['paddock setup'] }, { reason: 'tool_missing' }],
  });
});

test('a missing ssh is reported once, and an ssh outside PATH is also reported', async () => {
  const gone = fail(failure('tool_missing', { tool: 'ssh', packages: 'openssh-client' }));
  const without = (ports) => ({ guest: { ...ports.guest, requireTools: () => gone } });
  for (const lacks of [['ssh'], []]) {
    const report = await look(lacks, without);
    expect(report.findings.flatMap(({ failures }) => failures)).toEqual(gone.failures);
  }
});

test('a missing QEMU causes no further findings', async () => {
  const gone = fail(failure('tool_missing', { tool: 'qemu-img', packages: 'qemu-utils' }));
  const report = await look([], ({ hypervisor }) => ({
    hypervisor: { ...hypervisor, features: () => Promise.resolve(gone) },
  }));
  expect(report.findings.filter(({ state }) => state === 'missing').map(({ name }) => name)).toEqual(['QEMU']);
});

test('a QEMU without its BIOS cannot run labs, and both diagnostics are reported', async () => {
  const report = await look([], ({ hypervisor }) => ({
    hypervisor: {
      ...hypervisor,
      features: () =>
        Promise.resolve(ok({ ...modelFeatures, networkUser: false, biosProblem: 'bios-256k.bin is gone' })),
    },
  }));
  expect(report.ready).toBe(false);
  expect(report.findings.find(({ name }) => name === 'QEMU')?.failures).toMatchObject([
    { reason: 'tool_missing' },
    { reason: 'bios_missing' },
  ]);
});

test('a QEMU without the human monitor can run labs, with a warning', async () => {
  const report = await look([], ({ hypervisor }) => ({
    hypervisor: { ...hypervisor, features: () => Promise.resolve(ok({ ...modelFeatures, humanMonitor: false })) },
  }));
  expect(report.ready).toBe(true);
  expect(report.findings[0]).toMatchObject({ state: 'limited', failures: [{ reason: 'human_monitor_missing' }] });
});

test('a full disk, unreadable state and a damaged image are reported', async () => {
  const damage = fail(failure('interrupted', { command: 'read' }));
  const report = await look([], ({ resources, store, images }) => ({
    resources: { ...resources, diskSpace: () => Promise.resolve(ok({ freeBytes: 5, mountPoint: '/' })) },
    store: { ...store, read: () => Promise.resolve(damage) },
    images: { ...images, list: () => Promise.resolve(damage) },
  }));
  const states = Object.fromEntries(report.findings.map(({ name, state }) => [name, state]));
  expect(states).toMatchObject({ 'disk space': 'missing', home: 'missing', images: 'limited' });
  expect(report.ready).toBe(false);
});

test('an existing lab is summarized', async () => {
  const fixture = await startedLab(twoNodes);
  const report = await doctor({ ...fixture.ports, packages: modelPackages([]) });
  expect(report.findings.find(({ name }) => name === 'home')?.saw).toMatch(/, nodes: 2$/u);
});

test.each([[[]], [['ssh', 'qemu-img', 'mcopy', 'mmdebstrap']]])(
  'the report fits 80 columns without %j',
  async (tools) => {
    const lines = onTerminal(doctorText(await look(tools), drawn)).split('\n');
    expect(lines.filter((line) => line.length > 80)).toEqual([]);
  },
);

test('an unusable /dev/kvm limits the host without failing it', async () => {
  const probeAccelerator = async () => ok({ accelerator: 'tcg', reason: 'EACCES', kvmProblem: 'denied' });
  const report = await look([], ({ hypervisor }) => ({ hypervisor: { ...hypervisor, probeAccelerator } }));
  expect(report.ready).toBe(true);
  expect(report.findings[1]).toMatchObject({
    state: 'limited',
    saw: 'tcg (EACCES)',
    failures: [{ reason: 'kvm_unusable', problem: 'denied' }],
  });
});

test('the arm64 emulator is required only for arm64 guests', async () => {
  const ports = { ...lab().ports, packages: modelPackages(['qemu-system-aarch64']) };
  expect((await doctor(ports, 'amd64')).ready).toBe(true);
  const report = await doctor(ports, 'arm64');
  expect(report.ready).toBe(false);
  expect(report.findings.flatMap(({ failures }) => failures)).toMatchObject([{ tool: 'qemu-system-aarch64' }]);
});

test('images of another architecture are labeled', async () => {
  const cached = ['amd64', 'arm64'].map((arch) => ({ alias: 'u24', arch, problem: null }));
  const report = await look([], ({ images }) => ({ images: { ...images, list: async () => ok({ images: cached }) } }));
  expect(report.findings.find(({ name }) => name === 'images')?.saw).toBe('u24, u24 (arm64)');
});

test("a route into the lab's subnet or the management subnet is a limit", async () => {
  const it = await startedLab(twoNodes);
  const routing = { ...it.ports.routing, routes: () => ['192.168.1.0/24', '10.0.0.0/8'] };
  const { ready, findings } = await doctor({ ...it.ports, routing, packages: modelPackages([]) });
  const failures = ['10.10.10.0/24', '10.0.2.0/24'].map((subnet) => ({ reason: 'route_hidden', subnet }));
  expect([ready, findings.filter(({ state }) => state !== 'ok')]).toMatchObject([true, [{ name: 'routes', failures }]]);
});

test('denied ping sockets are a limit, and the report names the setting', async () => {
  const report = await look([], ({ resources }) => ({ resources: { ...resources, canPing: () => false } }));
  expect(report.findings.filter(({ state }) => state !== 'ok')).toMatchObject([
    { name: 'ping', state: 'limited', failures: [{ reason: 'ping_denied' }] },
  ]);
  expect(doctorText(report, drawn)).toContain('sysctl net.ipv4.ping_group_range=');
});
