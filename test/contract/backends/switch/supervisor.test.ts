import { spawn } from 'node:child_process';
import { existsSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { createProcesses } from '../../../../src/host/system/linux.ts';
import { openFakeLab } from '../../../crash/fake-lab.ts';
import { temporaryDirectory } from '../../../fakes/temporary-directory.ts';
import { plainNodes } from '../../../unit/engine/lab.ts';
import { isRelease } from '../../../setup/sampling.ts';

const gatewayOf = (nodes) => ({ connected: true, pid: expect.any(Number), nodes });

test('a lab has one working switch from its first node to its last', async () => {
  const { lab, env, close } = await openFakeLab(plainNodes(2).replace('local-mini', 'local-empty'));
  onTestFinished(close);
  const run = async (...args: string[]) => {
    const { exit, stdout, stderr } = await lab.run(args, { env });
    expect(exit, stdout + stderr).toBe(0);
    return stdout;
  };
  const status = async () => JSON.parse(await run('status', '--json')).network.switch;
  const switches = () =>
    createProcesses()
      .findByArguments(['--paddock-service'])
      .filter(({ argv }) => argv.at(-1).startsWith(`${lab.folder}/`));
  const expectHealthy = async (nodes = ['meta', 'node-1']) => {
    expect(switches()).toHaveLength(1);
    const { pid } = switches()[0].identity;
    expect(await status()).toEqual({ state: 'running', pid, pending: [], gateway: gatewayOf(nodes) });
    return pid;
  };

  await run('up');
  const first = await expectHealthy();
  const otherLab = ['--home', `${lab.folder}/other`];
  await run(...otherLab, 'up', 'meta');
  expect(switches()).toHaveLength(2);
  await run(...otherLab, 'purge', '--yes');
  expect(await expectHealthy()).toBe(first);

  rmSync(switches()[0].argv.at(-1));
  await run('network', 'delay', 'meta', '10ms');
  expect(await expectHealthy()).toBe(first);

  // Each command waits for the timeout of the unresponsive switch.
  if (isRelease) {
    process.kill(first, 'SIGSTOP');
    onTestFinished(() => switches().forEach(({ identity }) => process.kill(identity.pid, 'SIGKILL')));
    expect(await status()).toMatchObject({ state: 'unresponsive', pid: first });
    expect(await run('status')).toMatch(/paddock network heal.*paddock start meta node-1/su);
    await run('start', 'meta', 'node-1');
    expect(await expectHealthy()).toBe(first);
  }

  await run('stop', 'meta');
  expect(await expectHealthy(['node-1'])).toBe(first);
  await run('stop');
  expect(switches()).toEqual([]);
  expect(await status()).toBeNull();
  await run('purge', '--yes');
  expect(readdirSync(`${lab.folder}/run/paddock`)).toEqual([]);
});

const answersAsOther = `require('node:net')
  .createServer((client) => client.end('{"protocol":1}\\n'))
  .listen(process.argv[3]);`;

/** Replaces the service of a running lab by a process that runs with this flag, and listens on this socket. */
async function labWithOtherProcess(flag: string, name: string) {
  // A gateway would end with the service that this test kills.
  const manifest = plainNodes(1).replace('local-mini', 'local-empty, vm_default_route: management');
  const opened = await openFakeLab(manifest);
  onTestFinished(opened.close);
  const lab = opened.lab.with({ env: opened.env });
  const status = async () => (await lab.json('status')).network.switch;
  await lab.check('up');
  const { pid } = await status();
  const own = createProcesses().inspect(pid).argv.at(-1);
  process.kill(pid, 'SIGKILL');
  rmSync(own);

  const [script, socket] = [join(temporaryDirectory('paddock-other-'), 'other.cjs'), join(own, '..', name)];
  writeFileSync(script, answersAsOther);
  const other = spawn(process.execPath, [script, flag, socket], { stdio: 'ignore' });
  onTestFinished(() => void other.kill());
  await expect.poll(() => existsSync(socket)).toBe(true);
  expect(await status()).toEqual({ state: 'outdated', pid: other.pid, pending: ['meta'] });
  const expectReplaced = async () => {
    await expect.poll(() => other.signalCode).toBe('SIGKILL');
    expect(await status()).toEqual({ state: 'running', pid: expect.any(Number), pending: [] });
  };
  return { lab, other, expectReplaced };
}

test('a login leaves the service of another build alone, and up replaces it', async () => {
  const { lab, other, expectReplaced } = await labWithOtherProcess('--paddock-service', 'service.ctl');
  const login = await lab.run('exec meta -- true');
  expect([login.exit, login.stderr, other.signalCode]).toEqual([0, expect.stringContaining('paddock up'), null]);

  const { json, stderr } = await lab.runJson('up');
  expect([json.nodes, stderr]).toMatchObject([[{ warnings: [] }], expect.stringContaining('started again')]);
  await expectReplaced();
});

test.each([
  ['--paddock-switch', 'switch.ctl'],
  ['--paddock-relay', 'vm.qmp.c'],
  ['--paddock-watcher', 'vm.qmp.w'],
])('up refuses a lab that has a process with %s, and stop ends that process', async (flag, name) => {
  const { lab, other, expectReplaced } = await labWithOtherProcess(flag, name);
  expect([(await lab.runJson('up')).json.reason, other.signalCode]).toEqual(['network_outdated', null]);
  await lab.check('stop');
  await lab.check('start');
  await expectReplaced();
});

test('status recognizes the abort of a gateway in its log', async () => {
  const { lab, env, close } = await openFakeLab(plainNodes(1).replace('local-mini', 'local-empty'));
  onTestFinished(close);
  await lab.check('up', { env });
  const { pid, gateway } = (await lab.json('status', { env })).network.switch;
  const log = createProcesses().inspect(pid).argv.at(-1).replace('service.ctl', 'gateway.log');
  writeFileSync(log, "qemu: ../net/net.c:2120: net_fill_rstate: Assertion `size == 0' failed.\n");
  process.kill(gateway.pid, 'SIGKILL');
  await expect.poll(() => lab.output('status', { env }), { timeout: 60_000 }).toMatch(/the gateway .*QEMU 10\.0\.17/u);
});
