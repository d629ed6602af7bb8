// The guest logs in to itself with a key that only the host's agent has.
import { execFileSync, spawn } from 'node:child_process';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { openLab } from '../../../lab/open-lab.ts';
import { oneNode } from '../../../lab/two-nodes.ts';
import { withRealQemu } from '../../../lab/with-real-qemu.ts';

const logIn = 'ssh -F none -oBatchMode=yes -oStrictHostKeyChecking=no 127.0.0.1 true';
const step = `vm_provision: [{ name: s, manual: true, run: ${logIn} }]`;
const manifest = (value) => oneNode.replace('vars: {', `$& vm_forward_agent: ${value}, ${step},`);
const sessions = [
  `exec -- ${logIn}`,
  `exec --json -- ${logIn}`,
  `exec --all -- ${logIn}`,
  `ssh -- ${logIn}`,
  // Ansible takes the status 255 for a failure of its own connection.
  ['ansible', 'all', '-m', 'raw', '-a', `${logIn} || exit 1`],
];

withRealQemu(() => {
  test('sessions get the current agent while the variable is set, and steps get none', async () => {
    const lab = openLab({ manifest: manifest(true) });
    onTestFinished(() => lab.close());
    const key = join(lab.folder, 'key');
    execFileSync('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-f', key]);
    const startAgent = async (name) => {
      const env = { SSH_AUTH_SOCK: join(lab.folder, name) };
      const agent = spawn('ssh-agent', ['-D', '-a', env.SSH_AUTH_SOCK]);
      onTestFinished(() => void agent.kill());
      await expect.poll(() => existsSync(env.SSH_AUTH_SOCK)).toBe(true);
      execFileSync('ssh-add', ['-q', key], { env: { ...lab.env, ...env } });
      return { agent, user: lab.with({ env }) };
    };
    const expectAgent = async (user, hasAgent) => {
      for (const line of sessions) {
        const { exit, stdout, stderr } = await user.run(line);
        expect([exit === 0, (stdout + stderr).includes('Permission denied')], String(line)).toEqual([
          hasAgent,
          !hasAgent,
        ]);
      }
    };
    await lab.check('up');
    await lab.guest('meta', 'cat >>.ssh/authorized_keys', { stdin: readFileSync(`${key}.pub`, 'utf8') });

    const first = await startAgent('first');
    await expectAgent(first.user, true);
    first.agent.kill();
    const { user } = await startAgent('second');
    await expectAgent(user, true);
    expect((await user.runJson('provision --step s')).json.reason).toBe('step_failed');
    expect(await user.output('ssh-config')).toContain('ForwardAgent yes');

    writeFileSync(lab.manifest, manifest(false));
    await user.check('up');
    await expectAgent(user, false);
    expect(await user.output('ssh-config')).toContain('ForwardAgent no');
  });
});
