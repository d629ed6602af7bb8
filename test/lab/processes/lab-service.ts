// The service of a lab. The benchmark also uses this module, so it must not import Vitest.
import { sendRequest } from '../../../src/backends/service-protocol/messages.ts';
import { serviceBuild } from '../../../src/backends/service-protocol/calls.ts';
import { createProcesses } from '../../../src/host/system/linux.ts';

/** The processes of all labs in the test directory that run with this flag. */
export function servicePids({ folder }: { readonly folder: string }, flag = '--paddock-service'): number[] {
  return createProcesses()
    .findByArguments([flag])
    .filter(({ argv }) => argv[argv.indexOf(flag) + 1].startsWith(`${folder}/`))
    .map(({ identity }) => identity.pid);
}

/** Returns the result, or undefined if the call has failed. */
export async function callService(socket: string, name: string, value: object = {}) {
  return (await sendRequest(socket, { protocol: serviceBuild(), name, value }, 60_000)).message?.value;
}
