// Reads an Ansible project and translates its inventory. Nothing is written.
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { findAdditions } from '../convert/inventory/additions.ts';
import { certificateScript } from '../convert/inventory/certificates.ts';
import { isListing, listingPipe, readListing } from '../convert/inventory/listing.ts';
import type { Inventory } from '../convert/inventory/model.ts';
import type { InventoryConversion, InventoryConversionRequest } from '../convert/inventory/placement.ts';
import { translateInventory } from '../convert/inventory/translate.ts';
import { fail, failure, ok, type Result, usageError } from '../core/errors/result.ts';
import { inspectPath, listNames } from './adapters.ts';
import { readPipedInput } from './compose.ts';
import { userHome } from './compose.ts';
import { type Environment, packageRoot, type ReadOnlyPorts } from './environment.ts';
import { loadManifest } from './manifest.ts';

/** A listing repeats the variables of each group for each of its hosts. */
const maxListingBytes = 128 * 2 ** 20;

export async function convertInventory(
  { env, cwd, ports }: Pick<Environment, 'env'> & { readonly cwd: string; readonly ports: ReadOnlyPorts },
  request: Omit<InventoryConversionRequest, 'machine' | 'replaced'> & { readonly replaces: boolean },
): Promise<Result<InventoryConversion>> {
  const { manifest, playbooks, replaces } = request;
  const missing = playbooks?.find((path) => inspectPath(path)?.kind !== 'file');
  if (missing !== undefined) return usageError(`--playbook ${missing}: expected a readable file`);
  const existing = inspectPath(manifest) === null ? null : await loadManifest(ports, { file: manifest, cwd });
  if (existing?.ok === false && !replaces) return fail(failure('manifest_exists', { path: manifest }));
  const { resources } = await ports.inspection();
  const machine = { cpus: availableParallelism(), memoryBytes: resources.memory().totalBytes };
  const files = { root: cwd, userHome: userHome(env), inspect: inspectPath, list: listNames };
  const lab = existing?.ok === true ? existing.value.desired : undefined;
  if (replaces || lab === undefined) return translateInventory(files, { ...request, machine, replaced: lab });
  return findAdditions(files, { ...request, machine }, lab);
}

export function readCertificateScript(): { readonly name: string; readonly text: string } {
  const path = join(packageRoot(), 'examples', 'certificates', certificateScript);
  const found = inspectPath(path);
  if (found?.kind !== 'file') throw new Error(`the installation lacks ${path}`);
  return { name: certificateScript, text: found.text };
}

/** Reads the output of ansible-inventory from a file, a pipe or standard input. Undefined for any other inventory. */
export async function loadListing(
  { streams, signal }: Pick<Environment, 'streams' | 'signal'>,
  { from, isStdin }: { readonly from: string; readonly isStdin: boolean },
): Promise<Result<Inventory | undefined>> {
  const refuse = (problem: string): Result<never> =>
    fail(failure('inventory_refused', { file: isStdin ? '<stdin>' : from, line: 0, problem }));
  if (isStdin && streams.stdin.isTTY === true) return refuse(`expected a pipe, as in: ${listingPipe('INVENTORY')}`);
  if (!isStdin && inspectPath(from)?.kind !== 'file') return ok(undefined);
  const read = await readPipedInput(isStdin ? '-' : from, { stdin: streams.stdin, signal, maxBytes: maxListingBytes });
  if (read === 'interrupted') return fail(failure('interrupted', { command: 'init' }));
  if ('problem' in read) return refuse(`the input ${read.problem}`);
  const text = new TextDecoder().decode(read.bytes);
  if (!isStdin && !isListing(text)) return ok(undefined);
  const listing = readListing(text, from);
  return typeof listing === 'string' ? refuse(listing) : ok(listing);
}
