// The table of operations. Every request and result is plain data that survives JSON; the rest is in the context.
// The commands that change the lab registry or the host's network call functions that are not in this table.
import type { Result } from '../core/errors/result.ts';
import type { ManifestOptions } from '../core/manifest/loaded.ts';
import type { CallName } from '../core/traits.ts';
import type { LabsRequest } from './all-labs.ts';
import type { OperationContext } from './context.ts';
import * as access from './operations/access.ts';
import { attachConsole } from './operations/console.ts';
import * as ansible from './operations/ansible.ts';
import * as apply from './operations/apply.ts';
import * as archive from './operations/archive.ts';
import { serveGit } from './operations/git.ts';
import * as lifecycle from './operations/lifecycle.ts';
import { clone, removeIfEmpty } from './operations/clone.ts';
import * as connections from './operations/connections.ts';
import { findGuestChanges } from './operations/guest-changes.ts';
import * as host from './operations/host.ts';
import * as faults from './operations/faults.ts';
import * as images from './operations/images.ts';
import * as inspect from './operations/inspect.ts';
import { followNetworkLog, readNetworkLog } from './operations/network-log.ts';
import * as network from './operations/network.ts';
import * as nodes from './operations/nodes.ts';
import * as port from './operations/port.ts';
import { provision } from './operations/provision.ts';
import { readMarker } from './ansible/rehearsal.ts';

const table = {
  validate: apply.validate,
  plan: apply.plan,
  up: apply.applyOperation('up'),
  resize: apply.applyOperation('resize'),
  recreate: apply.applyOperation('recreate'),
  'recreate preview': apply.previewRecreate,
  reload: apply.applyOperation('reload'),
  start: lifecycle.powerOperation('start'),
  stop: lifecycle.powerOperation('stop'),
  'stop preview': lifecycle.previewStop,
  restart: lifecycle.powerOperation('restart'),
  suspend: lifecycle.powerOperation('suspend'),
  resume: lifecycle.resume,
  destroy: lifecycle.destroyOperation('destroy'),
  purge: lifecycle.destroyOperation('purge'),
  'purge --missing': async (request: LabsRequest, context: OperationContext) =>
    (await import('./all-labs.ts')).purgeMissingLabs(request, context),
  'stop --all-labs': async (request: LabsRequest, context: OperationContext) =>
    (await import('./all-labs.ts')).stopAllLabs(request, context),
  'destroy preview': lifecycle.previewDestruction,
  unprotect: lifecycle.unprotect,
  'snapshot save': lifecycle.saveSnapshot,
  'snapshot list': inspect.listSnapshots,
  'snapshot restore': lifecycle.restoreSnapshot,
  'snapshot delete': lifecycle.deleteSnapshot,
  'snapshot preview': lifecycle.previewSnapshotChange,
  clone,
  export: archive.exportLab,
  import: archive.importLab,
  'disk list': inspect.listDisks,
  'disk export': inspect.exportDisk,
  'disk import': lifecycle.importDisk,
  'disk restore': lifecycle.diskOperation('disk restore', 'restoreDisk'),
  'disk delete-snapshot': lifecycle.diskOperation('disk delete-snapshot', 'deleteDiskSnapshot'),
  'disk delete': lifecycle.diskOperation('disk delete', 'deleteRetainedDisk'),
  'disk preview': lifecycle.previewDiskChange,
  'disk import preview': lifecycle.previewDiskImport,
  'image list': images.listImages,
  'image info': images.describeImage,
  'image pull': images.pullImages,
  'image update': images.updateImages,
  'image build': images.buildImage,
  'image import': images.importImage,
  'image commit': images.commitImage,
  'image rm': images.removeImages,
  'image prune': images.pruneImages,
  'network partition': network.partition,
  'network delay': network.delay,
  'network heal': network.heal,
  'network capture': network.capture,
  'fault disk': faults.injectDiskFault,
  'fault pause': faults.pause,
  'fault heal': faults.heal,
  recover: lifecycle.recover,
  adopt: lifecycle.adopt,
  status: inspect.status,
  changes: findGuestChanges,
  history: inspect.history,
  'history show': inspect.showOperation,
  'event log': inspect.readEventLog,
  'node log': inspect.readNodeLog,
  'network log': readNetworkLog,
  'follow network log': followNetworkLog,
  'follow event log': inspect.followEventLog,
  'follow node log': inspect.followNodeLog,
  groups: nodes.listGroups,
  'group members': nodes.groupMembers,
  'node names': nodes.listNodeNames,
  'check access': access.checkAccess,
  exec: access.exec,
  'exec nodes': access.execOnNodes,
  session: access.runSession,
  console: attachConsole,
  cp: access.copy,
  git: serveGit,
  provision,
  'provision --script': access.provision,
  'run ansible': ansible.runLocally,
  port: port.findPort,
  forwards: port.listForwards,
  proxy: access.serveProxy,
  'ssh-config': connections.readSshConfig,
  'ssh-config install': connections.installSshConfig,
  'ssh-config remove': connections.removeSshConfig,
  inventory: connections.readInventory,
  hosts: connections.listHosts,
  doctor: host.doctor,
  'doctor --boot': host.checkBoot,
  setup: host.setUp,
  'network status': inspect.networkStatus,
  summary: inspect.summarize,
  'manifest path': inspect.findManifestPath,
  tunnel: port.refuseTunnel,
  // The parts of a remote command that run on the server.
  'find guest': access.findGuest,
  overview: access.overview,
  'rehearsal marker': readMarker,
  'ssh hosts': connections.listSshHosts,
  'ansible hosts': connections.listAnsibleHosts,
  'ansible targets': ansible.findTargets,
  'check guests': ansible.checkGuests,
  'track handlers': ansible.trackHandlers,
  'open forwards': port.listOpenForwards,
  'await ports': port.awaitPorts,
  'remove if empty': removeIfEmpty,
} satisfies Partial<Record<CallName, unknown>>;

export type OperationName = keyof typeof table;

export type RequestOf<Name extends OperationName> = Parameters<(typeof table)[Name]>[0];

export type ResultOf<Name extends OperationName> = Extract<
  Awaited<ReturnType<(typeof table)[Name]>>,
  { readonly ok: true }
>['value'];

/** The mapped type lets a caller that is generic in the name keep the request and the result together. */
export type Operations = {
  readonly [Name in OperationName]: (
    request: RequestOf<Name>,
    context: OperationContext,
  ) => Promise<Result<ResultOf<Name>>>;
};

/** Runs each operation on this machine, whatever the context says. */
export const localOperations: Operations = table;

/** Runs each operation where the lab is. */
export const operations = Object.fromEntries(
  Object.entries(table).map(([name, runLocally]) => [
    name,
    (request: never, context: OperationContext) =>
      context.remote === undefined ? runLocally(request, context) : context.remote.run(name, request, context),
  ]),
) as Operations;

/** Returns the manifest and the image that a suggested command must name. */
export async function suggestedManifest(context: OperationContext): Promise<ManifestOptions> {
  const path = await operations['manifest path']({}, context);
  if (!path.ok) return { file: null };
  const { keepingLab } = await import('./selection/lab-choice.ts');
  return { ...path.value, ...(await keepingLab(path.value.file, context)) };
}
