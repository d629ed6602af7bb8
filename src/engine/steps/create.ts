// Steps that create a node's files: node.json, the host key, disks, the cloud-init seed and UEFI variables.
import { fail, failure, ok, type Result } from '../../core/errors/result.ts';
import { cloudInitFiles, type GuestSeed, seedLabel } from '../../core/guest/cloud-init.ts';
import { buildFat12Volume } from '../../core/guest/fat12.ts';
import { macAddress } from '../../core/spec/devices.ts';
import { loginUid } from '../../core/spec/spec.ts';
import { labPaths } from '../../core/state/paths.ts';
import { encodeNodeFile } from '../../core/state/serialize.ts';
import { firmwareMissing } from '../inspect/firmware.ts';
import { hostKeyEntries } from '../inspect/guests.ts';
import { getLab, type Effect, type NodeContext, getNodeRecord } from '../runtime/context.ts';
import { baseImagePath } from './base-images.ts';
import { orDiskFull } from './disks.ts';

/** Writes node.json first, so that the node directory can be identified even if the state is lost. */
const writeNodeRecord: Effect<'write_node_record'> = async (context, permit) => {
  const record = getNodeRecord(context);
  const text = encodeNodeFile(record, getLab(context).id);
  const { layout, nodeFiles } = context.ports;
  const written = await nodeFiles.writeNodeRecord(permit, layout.absolute(record.folder), text);
  return written.ok ? ok({}) : written;
};

/** Generates the guest's SSH host key on the host, so that it can be pinned before the first boot. */
const createHostKey: Effect<'create_host_key'> = async (context, permit) => {
  const { layout, nodeFiles } = context.ports;
  const created = await nodeFiles.createHostKey(permit, layout.absolute(labPaths.hostKey(permit.uuid)));
  return created.ok ? ok({ outputs: { publicKey: created.value } }) : created;
};

/** Creates the root disk as an overlay on the verified, read-only base image. */
const createRootDisk: Effect<'create_root_disk'> = async (context, permit) => {
  const record = getNodeRecord(context);
  if (record.image === null) {
    return fail(
      failure('image_chain_broken', { node: context.name, problem: 'has no recorded base image', remedy: null }),
    );
  }
  const file = context.ports.layout.absolute(labPaths.rootDisk(record.folder));
  const base = baseImagePath(context.ports, record.image.digest);
  const overlay = { file, base, sizeBytes: record.spec.rootDiskBytes };
  const created = await orDiskFull(context, file, await context.ports.hypervisor.createOverlay(permit, overlay));
  return created.ok ? ok({ outputs: { virtualSizeBytes: created.value.virtualSizeBytes } }) : created;
};

const createDataDisk: Effect<'create_data_disk'> = async (context, permit) => {
  const spec = getNodeRecord(context).spec.disks.find((disk) => disk.id === permit.disk);
  if (spec === undefined) throw new Error(`no disk ${permit.disk} in the spec of ${context.name}`);
  const file = context.ports.layout.absolute(labPaths.dataDisk(permit.diskUuid));
  const disk = { file, sizeBytes: spec.sizeBytes };
  const created = await orDiskFull(context, file, await context.ports.hypervisor.createDisk(permit, disk));
  return created.ok ? ok({ outputs: { virtualSizeBytes: created.value.virtualSizeBytes } }) : created;
};

/** Writes the cloud-init NoCloud volume. Pins the host key now, because another command may be the first to connect. */
const writeSeed: Effect<'write_seed'> = async (context, permit) => {
  const pinned = await context.ports.guest.pinHostKeys(hostKeyEntries(context.session.state));
  if (!pinned.ok) return pinned;
  const seed = await buildSeed(context);
  if (!seed.ok) return seed;
  const { layout, nodeFiles } = context.ports;
  const bytes = buildFat12Volume(seedLabel, cloudInitFiles(seed.value));
  const written = await nodeFiles.writeSeed(
    permit,
    layout.absolute(labPaths.seed(getNodeRecord(context).folder)),
    bytes,
  );
  return written.ok ? ok({ outputs: { sizeBytes: bytes.length, loginUid: seed.value.login.uid } }) : written;
};

async function buildSeed(context: NodeContext): Promise<Result<GuestSeed>> {
  const { layout, nodeFiles, guest, identifiers } = context.ports;
  const record = getNodeRecord(context);
  const { id } = getLab(context);
  const { envelope } = record.labSettings;
  const loginKey = await guest.loginKey();
  if (!loginKey.ok) return loginKey;
  const hostKey = await nodeFiles.readHostKey(layout.absolute(labPaths.hostKey(record.uuid)));
  if (!hostKey.ok) return hostKey;
  const macOf = (nic: 'management' | 'private') =>
    macAddress({ labId: id, address: record.address, nic }, identifiers.sha256);
  return ok({
    uuid: record.uuid,
    hostname: record.name,
    login: { user: envelope.user, uid: loginUid(envelope, context.ports.resources.uid()), publicKey: loginKey.value },
    hostKey: hostKey.value,
    managementMac: macOf('management'),
    userData: requireUserData(context, record.spec.userDataSha256),
    privateNetwork: { mac: macOf('private'), address: record.address },
  });
}

function requireUserData({ userData, name }: NodeContext, sha256: string | null): Uint8Array | null {
  if (sha256 === null) return null;
  const bytes = userData.get(sha256);
  if (bytes === undefined) throw new Error(`preflight let ${name} pass without its user data`);
  return bytes;
}

/** Gives the node its own UEFI variable store, in which the guest saves its boot entries. */
const createFirmwareVars: Effect<'create_firmware_vars'> = async (context, permit) => {
  if (context.host === null) throw new Error('a node is created only after preflight');
  const template = context.host.features.firmwares[0]?.varsTemplate;
  if (template === undefined) return fail(firmwareMissing(context.host.features));
  const file = context.ports.layout.absolute(labPaths.firmwareVars(getNodeRecord(context).folder));
  const existing = await context.ports.nodeFiles.probe(file);
  // The store gets its name only when it is complete, so a retry can use it.
  if (existing.kind === 'file') return ok({});
  if (existing.kind === 'other') return fail(failure('foreign_file', { path: file, kind: existing.what }));
  const result = await context.ports.hypervisor.createFirmwareVars(permit, file, template);
  const created = await orDiskFull(context, file, result);
  return created.ok ? ok({}) : created;
};

export const createEffects = {
  write_seed: writeSeed,
  create_firmware_vars: createFirmwareVars,
  create_root_disk: createRootDisk,
  create_data_disk: createDataDisk,
  write_node_record: writeNodeRecord,
  create_host_key: createHostKey,
};
