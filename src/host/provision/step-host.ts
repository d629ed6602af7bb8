// Implements the StepHost port.
import { appendFileSync, closeSync, constants, openSync } from 'node:fs';
import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { SecretSource } from '../../core/provision/model.ts';
import type { HostEnvironment } from '../../core/provision/settings.ts';
import type { Programs } from '../../ports/host.ts';
import type { Secret, StepHost } from '../../ports/provision.ts';
import type { Layout } from '../../ports/state.ts';
import { expandPath } from '../files/inputs.ts';
import { requireAnsible, runAnsible, runPlaybook } from '../ansible/run.ts';
import { checkSize, pack, readRegularFile } from './files.ts';
import { createPasswordStore } from './passwords.ts';

/** All variables of a step reach the guest in one environment variable, which Linux limits to 128 KiB. */
const maxSecretBytes = 32 * 1024;

/** `layout` locates the keys with which a playbook reaches the guests, and `scripts` is the path of ansible/. */
export function createStepHost(programs: Programs, env: HostEnvironment, layout: Layout, scripts: string): StepHost {
  return {
    ...createPasswordStore(layout),
    readSecret: (source, directory) => readSecret(source, directory, env),
    pack,
    checkSize,
    requireAnsible: () => requireAnsible(env, 'ansible-playbook'),
    runPlaybook: (request) => runPlaybook({ programs, env, layout, scripts }, request),
    runAnsible: (command) => runAnsible({ programs, env, layout, scripts }, command),
    async readAnsibleScripts() {
      const read = async (name: string): Promise<[string, string]> => [
        name,
        await readFile(join(scripts, name), 'utf8'),
      ];
      const names = (await readdir(scripts)).filter((name) => /\.(?:py|sh)$/u.test(name));
      return Object.fromEntries(await Promise.all(names.map(read)));
    },
    appendLog,
  };
}

async function readSecret(source: SecretSource, directory: string, env: HostEnvironment): Promise<Secret> {
  if ('fromEnv' in source) {
    const value = env[source.fromEnv];
    if (value !== undefined && value !== '') return { value };
    return { problem: `the variable ${source.fromEnv} is ${value === '' ? 'empty' : 'not set'}` };
  }
  const file = (await expandPath(source.fromFile, directory)) ?? source.fromFile;
  const bytes = await readRegularFile(file, maxSecretBytes);
  if (typeof bytes === 'string') return { problem: `${file} ${bytes}` };
  // The decoder drops a byte order mark.
  const value = new TextDecoder().decode(bytes).replace(/\r?\n$/u, '');
  if (/[\0\uFFFD]/u.test(value)) return { problem: `${file} is not UTF-8 text` };
  return value === '' ? { problem: `${file} is empty` } : { value };
}

/** Synchronous, so that lines stay in order and a fast guest cannot fill a queue. */
function appendLog(path: string, text: string): void {
  const { O_WRONLY, O_APPEND, O_CREAT, O_NOFOLLOW, O_NONBLOCK } = constants;
  let descriptor: number | undefined;
  try {
    descriptor = openSync(path, O_WRONLY | O_APPEND | O_CREAT | O_NOFOLLOW | O_NONBLOCK, 0o600);
    appendFileSync(descriptor, text);
  } catch {
    // The node may have been destroyed, or the disk may be full. The output is still shown.
  } finally {
    if (descriptor !== undefined) closeSync(descriptor);
  }
}
