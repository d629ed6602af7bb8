import { mkdirSync, readFileSync, symlinkSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { createProcesses } from '../../../src/host/system/linux.ts';
import { withRealQemu } from '../../lab/with-real-qemu.ts';
import { darwinEnvironment } from '../../fakes/darwin-host.ts';
import { expectLifeCycle } from '../../lab/lifecycle/life-cycle.ts';
import { type Lab, openLab } from '../../lab/open-lab.ts';
import { oneNode, twoNodes } from '../../lab/two-nodes.ts';
import { until } from '../../lab/until.ts';

function openDarwinLab(manifest: string) {
  const lab = openLab({ manifest, homeName: 'my lab, été' });
  onTestFinished(() => lab.close());
  const { env, accessLog } = darwinEnvironment(lab.folder);
  return { lab: lab.with({ env }), accessLog };
}

async function expectDirectoryCopy(lab: Lab) {
  const source = join(lab.folder, "it's a tree");
  const longName = 'é'.repeat(80);
  mkdirSync(source);
  writeFileSync(join(source, longName), 'copied\n');
  symlinkSync(longName, join(source, 'link'));
  writeFileSync(join(source, 'sparse'), 'x');
  truncateSync(join(source, 'sparse'), 1_000_000);
  await lab.check(['cp', '-r', source, 'meta:tree']);
  const check = 'cd tree && readlink link && cat link && wc -c <sparse';
  expect(await lab.guest('meta', check)).toBe(`${longName}\ncopied\n1000000\n`);
  const refused = await lab.run(['cp', '-r', source, 'meta:/missing/', '--json']);
  expect(JSON.parse(refused.stdout)).toMatchObject({ reason: 'copy_failed' });
}

function findSwitches(lab: Lab) {
  return createProcesses()
    .findByArguments([process.execPath])
    .filter(({ argv }) => argv.some((arg) => arg.startsWith(join(lab.folder, 'run'))));
}

async function expectSwitchRecovery(lab: Lab) {
  const switches = findSwitches(lab);
  expect(switches).toHaveLength(1);
  for (const { identity } of switches) process.kill(identity.pid, 'SIGKILL');
  writeFileSync(lab.manifest, twoNodes);
  await lab.check('up');
  await lab.check('exec meta -- sudo ping -c 1 10.10.10.11');
  writeFileSync(lab.manifest, oneNode);
  await lab.check('destroy node-1 --yes');
}

withRealQemu(() => {
  test('the macOS adapter recovers a killed up and runs a life cycle', { timeout: 900_000 }, async () => {
    const { lab, accessLog } = openDarwinLab(oneNode);
    const killed = lab.start(['up']);
    await until('QEMU to start', () => lab.vms().length > 0);
    killed.child.kill('SIGKILL');
    await killed.finished;
    expect(lab.state().operation).not.toBeNull();
    expect(lab.state().fence.owner?.identity).toMatchObject({ pid: killed.child.pid, pidNamespace: 'pid:[0]' });

    await expectLifeCycle(lab, async () => {
      expect(lab.state()).toMatchObject({
        operation: null,
        nodes: { meta: { process: { pid: lab.vms()[0]?.pid, pidNamespace: 'pid:[0]' } } },
      });
      expect(await lab.json('list')).toMatchObject({
        labs: [{ home: lab.home, state: 'running' }],
      });
      await expectDirectoryCopy(lab);
      await expectSwitchRecovery(lab);
      const connection = () => lab.guest('meta', 'echo "${SSH_CONNECTION:?}"');
      expect(await connection()).toBe(await connection());
    });
    await until('the switch to exit', () => findSwitches(lab).length === 0);
    expect(readFileSync(accessLog, 'utf8')).toBe('');
  });
});
