import { execFileSync } from 'node:child_process';
import { readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { openDebianLab } from '../../lab/images/debian-template.ts';
import { withRealQemu } from '../../lab/with-real-qemu.ts';
import { rebootGuest } from '../../lab/network/company-network.ts';
import { debianSkipReason } from '../../lab/images/debian-image.ts';
import { type Lab, openLab } from '../../lab/open-lab.ts';
import { sendToAllVms } from '../../lab/qemu/pause-resume.ts';
import { twoNodes } from '../../lab/two-nodes.ts';
import { until } from '../../lab/until.ts';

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

function testsForEveryServer() {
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

  test('exec and up share a connection', async () => {
    const first = await connection();
    await lab.check('up');
    expect(first).toMatch(/ 22$/u);
    expect(await connection()).toBe(first);
  });

  test('an up that corrects the clock leaves the connections as they were', async () => {
    const first = await connection();
    await shell('sudo date -s @$(($(date +%s) - 60))');
    const before = poolFiles();
    expect((await lab.json('up meta')).nodes[0].repairs).toEqual([expect.stringMatching(/^time: /u)]);
    expect(poolFiles()).toEqual(before);
    expect(await connection()).toBe(first);
  });

  test('a new group applies to the next command', async () => {
    await shell('echo "extra:x:4321:$(id -un)" | sudo tee -a /etc/group');
    expect(await lab.output('ssh meta id')).toContain('4321(extra)');
    expect(await shell('id')).toContain('4321(extra)');
  });

  test('twenty commands run at the same time', { timeout: timeoutMs }, async () => {
    const names = Array.from({ length: 20 }, (_, index) => String(index));
    const barrier = 'until set -- arrived.*; [ $# = 20 ]; do sleep 3; done';
    expect(await Promise.all(names.map((name) => shell(`: >arrived.${name}; ${barrier}; echo ${name}`)))).toEqual(
      names,
    );
  });

  test.each(['SIGTERM', 'SIGKILL'] as const)('%s closes the output of exec', async (signal) => {
    const { child, finished } = await startLongCommand();
    child.kill(signal);
    await finished;
    await until('the end of stderr', () => child.stderr?.readableEnded === true, 20_000);
    expect(await shell('echo next')).toBe('next');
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
}

withRealQemu(() => {
  describe('Dropbear', () => {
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

    testsForEveryServer();

    test('up restores known_hosts although a connection is open', async () => {
      rmSync(join(lab.home, 'keys', 'known_hosts'));
      await lab.check('up');
      expect(await lab.output('ssh meta hostname')).toBe('meta');
    });

    test('the control node reaches a peer after its SSH configuration is replaced', async () => {
      await shell('echo StrictHostKeyChecking=no >~/.ssh/config');
      expect(await shell('ssh -n node-1 hostname; ssh -n 10.10.10.11 hostname')).toBe('node-1\nnode-1');
    });

    test('a paused guest is reported, and works after it resumes', async () => {
      await sendToAllVms(lab, 'stop');
      const paused = await lab.run(['exec', '--json', 'meta', 'true']);
      await sendToAllVms(lab, 'cont');
      expect(paused.stdout).toContain('vm_paused');
      expect(await shell('hostname')).toBe('meta');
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

  describe.skipIf(debianSkipReason !== null)('OpenSSH', () => {
    beforeAll(async () => {
      lab = (await openDebianLab()).with({ trim: true });
    }, 4 * timeoutMs);
    afterAll(() => lab.close());

    testsForEveryServer();
  });
});
