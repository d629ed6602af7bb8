// Finds the hosts for the dynamic inventory. Problems are reported in the result, not as a failure: if this inventory
// failed, Ansible would use the static inventory alone and connect to its addresses on the real network.
import { dirname, resolve } from 'node:path';
import type { DynamicInventory } from '../core/ansible/connections.ts';
import { failure, type Failure, ok, type Result } from '../core/errors/result.ts';
import { absoluteSshFiles, checkSshPath } from '../core/guest/ssh.ts';
import type { LabState } from '../core/state/model.ts';
import { ansibleHosts } from '../engine/guests/ansible-hosts.ts';
import { composeReadOnly, composeState } from '../lab/compose.ts';
import { type Environment, manifestVariable, type ReadOnlyPorts, type SelectedLab } from '../lab/environment.ts';
import { lastManifestPath, loadManifest } from '../lab/manifest.ts';
import { chooseLab } from '../lab/selection/selection.ts';
import { rejectOnStall } from '../lab/stall.ts';
import { withLabAdvice } from './advice.ts';
import { operations } from './call.ts';
import { describeException, openContext } from './open-context.ts';
import { specs } from './specs.ts';

export interface InventoryReport {
  readonly inventory: DynamicInventory;
  /** The reasons why every host is unreachable. A lab that has not been created is no failure. */
  readonly failures: readonly Failure[];
}

type Caller = Pick<Environment, 'env' | 'cwd' | 'signal' | 'streams'>;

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
  const choice = await chooseLab({
    env,
    cwd,
    file,
    home: null,
    lab: null,
    remote: null,
    command: specs['ansible hosts'],
  });
  if (!choice.ok) return blockAll(choice.failures);
  const selected = choice.value.lab;
  const environment: Environment = {
    ...caller,
    home: null,
    selected,
    openEvents: () => Promise.resolve({ emit: () => undefined }),
  };
  const read = selected.remote === undefined ? readLocalHosts : readRemoteHosts;
  const report = await read(environment, selected, file);
  if (report.failures.length === 0) return report;
  const failures = await withLabAdvice(report.failures, 'inventory', openContext(ok(null), environment));
  return { ...report, failures };
}

async function readLocalHosts(
  environment: Environment,
  selected: SelectedLab,
  file: string | null,
): Promise<InventoryReport> {
  const { cwd } = environment;
  const ports = composeReadOnly(environment);
  if (!ports.ok) return blockAll(ports.failures);

  const state = await readState(ports.value, selected);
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
  // Without a lab, nothing shows that a manifest in a parent directory is the inventory of this one.
  const isInParent = lab === null && dirname(selected.manifest ?? '') !== cwd;
  const isAmbiguous = file === null && selected.manifest !== null && (path !== null || isInParent);
  const hosts = ansibleHosts(manifest.value.desired, lab);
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
  const inventory = await operations.inventory({ file }, context);
  if (!inventory.ok) return blockAll(inventory.failures);
  const { hosts, ...files } = inventory.value;
  const blocksOtherHosts = file === null && applied.value.file !== null && lab.manifest !== null;
  return { inventory: { lab: { hosts, files }, blocksOtherHosts }, failures: [] };
}

function blockAll(failures: readonly Failure[]): InventoryReport {
  return { inventory: { lab: null, blocksOtherHosts: true }, failures };
}

/** Returns null if the lab has not been created. */
async function readState(ports: ReadOnlyPorts, lab: SelectedLab): Promise<Result<LabState | null>> {
  const state = await ports.store.read();
  if (!state.ok) return state;
  if (!state.value?.lab) return ok(null);
  const usable = checkSshPath(lab.home);
  return usable.ok ? state : usable;
}
