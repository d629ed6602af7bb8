import { execFileSync } from 'node:child_process';
import { readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { withRealQemu } from '../../lab/with-real-qemu.ts';
import { rebootGuest } from '../../lab/network/company-network.ts';
import { type Lab, openLab } from '../../lab/open-lab.ts';
import { twoNodes } from '../../lab/two-nodes.ts';

const timeoutMs = 600_000;
let lab: Lab;

async function shell(script: string) {
  const ran = await lab.runGuest('meta', script);
  expect([ran.exit, ran.stderr]).toEqual([0, '']);
  return ran.stdout.trim();
}

const connection = () => shell('echo $SSH_CONNECTION');
const poolFiles = () =>
  readdirSync(join(lab.folder, 'run'), { recursive: true, encoding: 'utf8' }).filter((name) =>
    /\.(?:ssh|idle|login)$/u.test(name),
  );

async function startLongCommand() {
  const command = lab.start(['exec', 'meta', '--', 'sh', '-c', 'echo started; sleep 900']);
  await new Promise((resolve) => command.child.stdout?.once('data', resolve));
  return command;
}

/** An idle connection has the same socket before and after a command that reuses it. */
async function expectNoLogin(target: Lab) {
  const before = poolFiles();
  await target.check('exec meta -- true');
  expect(poolFiles()).toEqual(before);
}

withRealQemu(() => {
  beforeAll(async () => {
    lab = openLab({ manifest: twoNodes, isolateNetwork: true }).with({ timeoutMs, trim: true });
    await lab.check('up');
  }, timeoutMs);
  afterAll(() => lab.close());

  test('the next command uses the login of a first boot and of a later boot', async () => {
    await expectNoLogin(lab);
    await lab.check('restart meta');
    await expectNoLogin(lab);
  });

  test('the next command uses the login of a restore, a resume and a clone', async () => {
    await lab.check('snapshot save kept');
    await lab.check('snapshot restore kept --yes');
    await expectNoLogin(lab);
    await lab.check('suspend');
    await lab.check('resume');
    await expectNoLogin(lab);
    await lab.check('clone copy');
    const copy = lab.named('copy');
    await expectNoLogin(copy);
    expect(await copy.output('ssh meta hostname')).toBe('meta');
    await copy.check('purge --yes');
  });

  test('an up that corrects the clock leaves the connections as they were', async () => {
    const first = await connection();
    await shell('sudo date -s @$(($(date +%s) - 60))');
    const before = poolFiles();
    expect((await lab.json('up meta')).nodes[0].repairs).toEqual([expect.stringMatching(/^time: /u)]);
    expect(poolFiles()).toEqual(before);
    expect(await connection()).toBe(first);
  });

  test('twenty commands run at the same time', { timeout: timeoutMs }, async () => {
    const names = Array.from({ length: 20 }, (_, index) => String(index));
    const barrier = 'until set -- arrived.*; [ $# = 20 ]; do sleep 3; done';
    expect(await Promise.all(names.map((name) => shell(`: >arrived.${name}; ${barrier}; echo ${name}`)))).toEqual(
      names,
    );
  });

  test('plain ssh forwards the agent only with -A', async () => {
    writeFileSync(join(lab.folder, 'config'), await lab.output('ssh-config'));
    const agentSocket = (...flags: string[]) => {
      const ssh = ['ssh-agent', 'ssh', '-F', 'config', ...flags, 'meta', 'echo $SSH_AUTH_SOCK'];
      return execFileSync('env', [...lab.enterNetwork, ...ssh], { cwd: lab.folder, env: lab.env, encoding: 'utf8' });
    };
    expect(agentSocket('-A')).toMatch(/^\//u);
    expect(agentSocket()).toBe('\n');
  });

  test('up restores known_hosts although a connection is open', async () => {
    rmSync(join(lab.home, 'keys', 'known_hosts'));
    await lab.check('up');
    expect(await lab.output('ssh meta hostname')).toBe('meta');
  });

  test('exec works and the own name resolves, before and after the guest resets itself', async () => {
    expect(await shell('hostname -i')).toBe('10.10.10.10');
    await rebootGuest(lab, 'meta', 'reboot -f');
    expect(await shell('hostname -i')).toBe('10.10.10.10');
  });

  test('a killed QEMU ends the command with an error, and stop leaves no connections', async () => {
    const { finished } = await startLongCommand();
    for (const { name, pid } of lab.vms()) if (name === 'meta') process.kill(pid, 'SIGKILL');
    const { exit, stderr } = await finished;
    expect([exit, stderr.split('\n')[0]]).toEqual([255, 'The connection to meta was lost.']);
    expect(stderr).toContain('start meta');
    await lab.check('up');
    expect(await shell('hostname')).toBe('meta');
    expect(poolFiles()).not.toEqual([]);
    await lab.check('stop');
    expect(poolFiles()).toEqual([]);
  });
});
