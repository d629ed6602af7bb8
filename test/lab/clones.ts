import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import type { CommandOptions, Lab } from './open-lab.ts';

/** Runs commands on the test's own lab, or on its clone with this name. */
export function labClient(lab: Lab, name: string | null, options: CommandOptions = {}) {
  const home = name === null ? lab.home : join(lab.folder, '.paddock-labs', name);
  const start = (args: string[], env = {}) =>
    lab.start(args, { ...options, env: { ...options.env, PADDOCK_HOME: home, ...env } });
  const run = async (...args: string[]) => {
    const { exit, stdout, stderr } = await start(args).finished;
    expect(exit, `${name ?? 'source'}: ${args.join(' ')}: ${stdout}${stderr}`).toBe(0);
    return stdout.trim();
  };
  return {
    home,
    start,
    run,
    json: async (...args: string[]) => JSON.parse(await run(...args, '--json')),
    failure: async (...args: string[]) => JSON.parse((await start([...args, '--json']).finished).stdout),
    guest: (node: string, script: string) => run('exec', node, '--', 'sudo', 'sh', '-ec', script),
    loginKey: () => readFileSync(join(home, 'keys', 'login.pub'), 'utf8').trim(),
  };
}

export type LabClient = ReturnType<typeof labClient>;

/** True if the first node of `target` accepts the login key of `owner`. */
export async function acceptsKeyOf(lab: Lab, target: LabClient, owner: LabClient) {
  const [host] = Object.values((await target.json('inventory')).all.hosts) as Record<string, string>[];
  const options = ['StrictHostKeyChecking=no', 'UserKnownHostsFile=/dev/null', 'IdentitiesOnly=yes', 'BatchMode=yes'];
  const login = ['-i', join(owner.home, 'keys', 'login'), '-p', String(host.ansible_port), '-l', host.ansible_user];
  const ssh = ['ssh', '-F', 'none', ...options.flatMap((option) => ['-o', option]), ...login, '127.0.0.1', 'true'];
  const [program, ...args] = [...lab.enterNetwork, ...ssh];
  try {
    execFileSync(program, args, { stdio: 'pipe' });
    return true;
  } catch (error) {
    expect(String(error.stderr)).toContain('Permission denied');
    return false;
  }
}
