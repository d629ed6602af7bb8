// The `paddock-inventory` executable, which implements Ansible's protocol for inventory scripts.
import type { Writable } from 'node:stream';
import { attempt } from '../core/base/primitives.ts';
import { manifestVariable } from '../lab/environment.ts';
import { dynamicInventoryText, unreachableText } from '../operations/access/inventory-view.ts';
import { readDynamicInventory } from '../operations/dynamic-inventory.ts';

const usage = `Usage: paddock-inventory --list | --host NAME

A dynamic inventory that connects Ansible to the lab. List it after the manifest in ansible.cfg.
The working directory, PADDOCK_LAB or PADDOCK_HOME selects the lab. ${manifestVariable} names the manifest.`;

/** Returns the exit status, which is 0 for every request that Ansible makes. */
export async function runInventoryScript(argv: readonly string[], process: NodeJS.Process): Promise<number> {
  const [option, host] = argv;
  if (argv.length === 1 && (option === '--help' || option === '-h')) return print(process.stdout, usage);
  if (!(option === '--list' && argv.length === 1) && !(option === '--host' && argv.length === 2)) {
    await print(process.stderr, usage);
    return 2;
  }

  const report = await readDynamicInventory({
    env: process.env,
    cwd: attempt(() => process.cwd()),
    signal: new AbortController().signal,
    streams: process,
  });
  if (report.failures.length > 0) await print(process.stderr, unreachableText(report));
  return print(process.stdout, dynamicInventoryText(report, host));
}

/** Waits until a pipe has taken the whole text, and returns an exit status. */
function print(stream: Writable, text: string): Promise<number> {
  return new Promise((resolve) => {
    stream.on('error', () => undefined);
    stream.write(`${text}\n`, (error) => {
      resolve(error ? 1 : 0);
    });
  });
}
