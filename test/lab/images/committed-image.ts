import { spawnSync } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished } from 'vitest';
import { openLab } from '../open-lab.ts';

const timeoutMs = 30 * 60_000;

/** A cache of its own with one image, so that committed images stay out of the shared cache. */
export function privateCache(shared, alias) {
  const cache = mkdtempSync('/tmp/paddock-cache-');
  onTestFinished(() => rmSync(cache, { recursive: true, force: true }));
  const record = `${alias}.amd64.json`;
  const { digest } = JSON.parse(readFileSync(join(shared, 'images', record), 'utf8'));
  mkdirSync(join(cache, 'images'), { mode: 0o700 });
  for (const name of [record, `${digest.replace(':', '-')}.qcow2`])
    cpSync(join(shared, 'images', name), join(cache, 'images', name));
  return cache;
}

/** Opens a lab on a network of its own, with two directories to share. */
export function openImageLab(cache, manifest) {
  const lab = openLab({ manifest, cache, isolateNetwork: true }).with({ timeoutMs, trim: true });
  onTestFinished(() => lab.close());
  for (const name of ['old', 'new']) {
    mkdirSync(join(lab.folder, name));
    writeFileSync(join(lab.folder, name, 'file'), `${name}\n`);
  }
  /** Tries a private key of any lab on a node of this lab. */
  const accepts = (node, user, key) => {
    const options = ['BatchMode=yes', 'IdentitiesOnly=yes', 'StrictHostKeyChecking=no', 'UserKnownHostsFile=/dev/null'];
    const port = String(lab.state().nodes[node].sshPort);
    const ssh = ['ssh', '-F', 'none', ...options.flatMap((option) => ['-o', option]), '-i', key, '-p', port];
    const [program, ...args] = [...lab.enterNetwork, ...ssh, `${user}@127.0.0.1`, 'true'];
    const { status, stderr } = spawnSync(program, args, { encoding: 'utf8', timeout: 120_000 });
    if (status !== 0) expect(stderr).toContain('Permission denied');
    return status === 0;
  };
  const loginKey = join(lab.home, 'keys/login');
  const controlKey = () => join(lab.home, `keys/control-${lab.state().lab.controlKey}`);
  return { ...lab, accepts, loginKey, controlKey };
}
