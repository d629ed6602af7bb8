import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { ok } from '../../../src/core/errors/result.ts';
import { planDocumentSchema } from '../../../src/core/report/schemas.ts';
import { converge } from '../../../src/engine/commands/nodes/apply.ts';
import { historyText, operationHistoryText } from '../../../src/ui/history.ts';
import { statusText } from '../../../src/ui/status.ts';
import { status } from '../../../src/engine/commands/state/status.ts';
import { start, stop } from '../../../src/engine/commands/nodes/lifecycle.ts';
import { lab, oneNode, stateRequest, upRequest, valueOf } from '../engine/lab.ts';
import { modelCli } from './model-cli.ts';
import { createTestDirectory, runInProcess } from './run-in-process.ts';
import { savedLab, succeed } from './snapshot-lab.ts';

const options = { file: null, home: null };
const manifest = `${oneNode}      vm_ports: ["28080:8080"]\n      vm_shares: [{ host: ./src, guest: /src }]\n`;

test('plan and validate show the ports and shares of a new node', async () => {
  const home = createTestDirectory();
  writeFileSync(join(home, 'paddock.yml'), manifest);
  mkdirSync(join(home, 'src'));
  for (const command of ['plan', 'validate']) {
    const { stdout } = await runInProcess([command], home);
    expect(stdout).toContain('forwards 127.0.0.1:28080:8080\n');
    expect(stdout).toContain(`shares ${home}/src at /src, read-only`);
  }
  const plan = planDocumentSchema.parse(JSON.parse((await runInProcess(['plan', '--json'], home)).stdout));
  expect(plan.nodes).toMatchObject([
    { ports: ['127.0.0.1:28080:8080'], shares: [{ host: `${home}/src`, guest: '/src', readonly: true }] },
  ]);
});

test('plan and status show the shares of an existing node', async () => {
  const cli = modelCli();
  cli.host.files.set('/work/src', 'folder');
  cli.manifests.set('paddock.yml', manifest.replace('./src', '/work/src'));
  await succeed(cli, 'up');
  const shares = [{ host: '/work/src', guest: '/src', readonly: true }];
  for (const command of ['plan', 'status']) expect((await succeed(cli, command)).nodes).toMatchObject([{ shares }]);
  const report = valueOf(await status(cli.ports, { scope: null }));
  expect(statusText(report, options)).toContain('meta: shares /work/src at /src, read-only');
});

test.each([
  ['alive', 'is running'],
  ['gone', 'has not finished'],
  ['unverifiable', 'has not finished'],
])('an open operation whose owner is %s %s', async (liveness, expected) => {
  const cli = modelCli();
  cli.manifests.set('paddock.yml', oneNode);
  expect(await cli.killedAt('up', 12)).not.toBeNull();
  const processes = { ...cli.ports.processes, checkLiveness: () => liveness };
  const { note } = valueOf(await status({ ...cli.ports, processes }, { scope: null }));
  expect(note).toContain(`${cli.state().operation.id}) ${expected}`);
});

test('history names the snapshot of each snapshot command', async () => {
  const cli = await savedLab();
  await succeed(cli, 'snapshot restore base --yes');
  await succeed(cli, 'snapshot delete base --yes');
  const report = await succeed(cli, 'history');
  expect(report.operations.map(({ command, snapshot }) => [command, snapshot])).toEqual([
    ['snapshot delete', 'base'],
    ['snapshot restore', 'base'],
    ['snapshot save', 'base'],
    ['up', undefined],
  ]);
  expect(historyText(report)).toContain('snapshot restore base');
  const details = await succeed(cli, `history show ${report.operations[0].id}`);
  expect(operationHistoryText({ ...details, again: null }, options)).toContain(': snapshot delete base, complete');
});

test.each(planDocumentSchema.shape.nodes.element.shape.outcome.options)(
  'explain knows the outcome %s',
  async (name) => {
    const cli = modelCli();
    expect(await succeed(cli, `explain ${name}`)).toMatchObject({ kind: 'outcome', name });
    expect((await succeed(cli, 'explain')).outcomes).toContain(name);
  },
);

test('only a command that starts a VM warns about KVM', async () => {
  const fixture = lab();
  const reasons: string[] = [];
  const probeAccelerator = () => Promise.resolve(ok({ accelerator: 'tcg', reason: 'EACCES', kvmProblem: 'denied' }));
  const ports = {
    ...fixture.ports,
    hypervisor: { ...fixture.ports.hypervisor, probeAccelerator },
    events: { emit: (event) => event.kind === 'warning' && reasons.push(event.warning.reason) },
  };
  const warns = async (pending) => {
    valueOf(await pending);
    return reasons.splice(0).includes('kvm_denied');
  };
  expect(await warns(converge(ports, upRequest(oneNode)))).toBe(true);
  expect(await warns(converge(ports, upRequest(oneNode)))).toBe(false);
  const larger = oneNode.replace('vm_disk: 1GiB', 'vm_disk: 2GiB');
  expect(await warns(converge(ports, upRequest(larger, { command: 'resize' })))).toBe(false);
  expect(await warns(stop(ports, stateRequest()))).toBe(false);
  expect(await warns(start(ports, stateRequest()))).toBe(true);
});
