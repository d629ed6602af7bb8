// Finds the hosts for the dynamic inventory. Problems are reported in the result, not as a failure: if this inventory
// failed, Ansible would use the static inventory alone and connect to its addresses on the real network.
import { resolve } from 'node:path';
import { failure, type Failure, ok, type Result } from '../../core/errors/result.ts';
import type { DynamicInventory } from '../../core/ansible/connections.ts';
import { checkSshPath, absoluteSshFiles } from '../../core/guest/ssh.ts';
import type { ManifestLocation } from '../../core/manifest/loaded.ts';
import type { LabState } from '../../core/state/model.ts';
import { composeReadOnly, composeState } from '../compose.ts';
import { type Environment, manifestVariable, type ReadOnlyPorts, type SelectedLab } from '../environment.ts';
import { lastManifestPath, loadManifest } from '../manifest.ts';
import { describeException, openContext } from '../open-context.ts';
import { operations } from '../operations.ts';
import { ansibleHosts } from '../operations/connections.ts';
import { withExistingNodes } from '../selection/missing-manifest.ts';
import { requireLabUse, requireOwnPlaybooks } from '../selection/refusal.ts';
import { locateLab, requestedServer } from '../remote/locate.ts';
import { selectLab } from '../selection/select-lab.ts';
import { rejectOnStall } from '../stall.ts';

export interface InventoryReport {
  readonly inventory: DynamicInventory;
  /** The reasons why every host is unreachable. A lab that has not been created is no failure. */
  readonly failures: readonly Failure[];
}

type Caller = Pick<Environment, 'env' | 'cwd' | 'signal' | 'streams'>;

type Location = ManifestLocation & Pick<Environment, 'env'>;

export async function readDynamicInventory(caller: Caller): Promise<InventoryReport> {
  try {
    return await rejectOnStall(readHosts(caller));
  } catch (error) {
    return blockAll([failure('internal_error', { problem: describeException(error).problem })]);
  }
}

async function readHosts(caller: Caller): Promise<InventoryReport> {
  const { env, cwd } = caller;
  const named = env[manifestVariable] ?? '';
  const file = named === '' ? null : resolve(cwd ?? '/', named);
  const server = requestedServer(null, env);
  if (!server.ok) return blockAll(server.failures);
  const found = await selectLab({ env, cwd, file, home: null, lab: null, allowNew: true });
  const selected = found.ok ? await locateLab(found.value, { server: server.value, env, cwd }) : found;
  if (!selected.ok) return blockAll(selected.failures);
  const clear = await requireLabUse(selected.value, { env, cwd, manifest: null }, 'run', { skipsHistory: true });
  if (!clear.ok) return blockAll(clear.failures);
  const environment: Environment = {
    ...caller,
    home: null,
    selected: selected.value,
    openEvents: () => Promise.resolve({ emit: () => undefined }),
  };
  const read = selected.value.remote === undefined ? readLocalHosts : readRemoteHosts;
  const report = await read(environment, selected.value, file);
  if (report.failures.length === 0) return report;
  const failures = await withExistingNodes(report.failures, 'inventory', openContext(ok(null), environment));
  return { ...report, failures };
}

async function readLocalHosts(
  environment: Environment,
  selected: SelectedLab,
  file: string | null,
): Promise<InventoryReport> {
  const { env, cwd } = environment;
  const ports = composeReadOnly(environment);
  if (!ports.ok) return blockAll(ports.failures);

  const state = await readOwnState(ports.value, selected, { env, cwd, file });
  const lab = state.ok ? state.value : null;
  const failures = state.ok ? [] : state.failures;
  const path = file ?? (lab === null ? null : await lastManifestPath(ports.value, cwd));
  const manifest = await loadManifest(ports.value, { file: path, cwd });
  if (!manifest.ok) return blockAll([...failures, ...manifest.failures]);
  const directory = composeState(environment);
  if (!directory.ok) return blockAll(directory.failures);

  const { layout } = directory.value;
  const files = absoluteSshFiles(layout);
  // If the lab was applied from another file than the project's manifest, Ansible may be reading either of them.
  const isAmbiguous = file === null && path !== null && selected.manifest !== null;
  const hosts = await ansibleHosts(manifest.value.desired, lab);
  return { inventory: { lab: { hosts, files }, blocksOtherHosts: !state.ok || isAmbiguous }, failures };
}

/** A server that does not answer, or has no lab yet, blocks every host. */
async function readRemoteHosts(
  environment: Environment,
  lab: SelectedLab,
  file: string | null,
): Promise<InventoryReport> {
  const context = openContext(ok(null), environment);
  const applied = await operations['manifest path']({}, context);
  if (!applied.ok) return blockAll(applied.failures);
  const own = await requireOwnPlaybooks(lab, { ...context, file });
  const inventory = own.ok ? await operations.inventory({ file }, context) : own;
  if (!inventory.ok) return blockAll(inventory.failures);
  const { hosts, ...files } = inventory.value;
  const blocksOtherHosts = file === null && applied.value.file !== null && lab.manifest !== null;
  return { inventory: { lab: { hosts, files }, blocksOtherHosts }, failures: [] };
}

function blockAll(failures: readonly Failure[]): InventoryReport {
  return { inventory: { lab: null, blocksOtherHosts: true }, failures };
}

/** Returns null if the lab has not been created. Fails if a playbook that runs from here must not reach the lab. */
async function readOwnState(
  ports: ReadOnlyPorts,
  lab: SelectedLab,
  location: Location,
): Promise<Result<LabState | null>> {
  const state = await ports.store.read();
  if (!state.ok) return state;
  if (!state.value?.lab) return ok(null);
  const usable = checkSshPath(lab.home);
  if (!usable.ok) return usable;
  const own = await requireOwnPlaybooks(lab, location);
  return own.ok ? state : own;
}
