import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import type { Lab } from '../open-lab.ts';

function publicLoginKey({ home }: Lab) {
  return readFileSync(join(home, 'keys', 'login.pub'), 'utf8').trim();
}

/** The lines of the login user's authorized_keys: the login key, and then the control key. */
export function authorizedKeys(lab: Lab) {
  const controlKey = readFileSync(join(lab.home, 'keys', `control-${lab.state().lab.controlKey}.pub`), 'utf8');
  return [publicLoginKey(lab), `${controlKey.trim()} paddock-control`];
}

/** True if the first node of `target` accepts the login key of `owner`, by default for the login user. */
export async function acceptsKeyOf(target: Lab, owner: Lab, user?: string) {
  const [host] = Object.values((await target.json('inventory')).all.hosts) as Record<string, string>[];
  const options = ['StrictHostKeyChecking=no', 'UserKnownHostsFile=/dev/null', 'IdentitiesOnly=yes', 'BatchMode=yes'];
  const login = [
    '-i',
    join(owner.home, 'keys', 'login'),
    '-p',
    String(host.ansible_port),
    '-l',
    user ?? host.ansible_user,
  ];
  const ssh = ['ssh', '-F', 'none', ...options.flatMap((option) => ['-o', option]), ...login, '127.0.0.1', 'true'];
  const [program, ...args] = [...target.enterNetwork, ...ssh];
  try {
    execFileSync(program, args, { stdio: 'pipe' });
    return true;
  } catch (error) {
    expect(String(error.stderr)).toContain('Permission denied');
    return false;
  }
}
