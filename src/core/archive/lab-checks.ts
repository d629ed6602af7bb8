// Checks an untrusted frozen lab. Its schema fixes only the types, but its text reaches command lines and guest scripts.
import type { FrozenLab, FrozenNode } from '../copy/model.ts';
import { messageWithoutPosition } from '../errors/catalog.ts';
import { parseManifest } from '../manifest/inventory.ts';
import type { ResolvedLab } from '../manifest/model.ts';
import { parseImageSelector } from '../image/selector.ts';
import { renderSavedManifest } from '../manifest/render.ts';
import { resolveManifest } from '../manifest/resolve.ts';
import { compareEnvelope } from '../plan/diff.ts';
import { parseServerAddress, withoutPrefix } from '../spec/addresses.ts';
import { canonicalJson } from '../spec/spec.ts';
import { formatForwards } from '../state/queries.ts';

/** The machine type is followed by QEMU's options, so it must not contain a comma. */
const machineTypePatterns = { amd64: /^pc-q35-[a-z0-9.-]{1,32}$/u, arm64: /^virt-[a-z0-9.-]{1,32}$/u } as const;
/** Ansible would evaluate template markup in the generated inventory. */
const groupNamePattern = /^[^\p{Cc}\p{Cs}{}]{1,255}$/u;
const stepNamePattern = /^[^\p{Cc}\p{Cs}-][^\p{Cc}\p{Cs}]{0,79}$/u;
const stepDigestPattern = /^[0-9a-z]{1,64}$/u;
/** The login user must not become a second root. */
const loginUids = { min: 1, max: 2 ** 32 - 2 } as const;
const maxShareTag = 2 ** 20;

/** Returns the first reason why no manifest could have produced the lab, or null. */
export function findLabProblem(lab: FrozenLab): string | null {
  const names = lab.nodes.map(({ applied }) => applied.spec.name);
  if (names.length === 0) return 'it has no nodes';
  if (lab.control !== null && !names.includes(lab.control)) return `the control node ${lab.control} is not in the lab`;
  const addresses = lab.nodes.map(({ applied }) => applied.spec.address);
  const repeated = addresses.find((address, index) => addresses.indexOf(address) !== index);
  if (repeated !== undefined) return `two nodes have the address ${repeated}`;
  const group = lab.groups?.find(({ name }) => !groupNamePattern.test(name));
  if (group !== undefined) return `${JSON.stringify(group.name)} is not a group name`;
  for (const address of lab.serverAddresses ?? []) {
    const parsed = parseServerAddress(address);
    if (typeof parsed !== 'string' || withoutPrefix(parsed) !== address)
      return `${JSON.stringify(address)} is not a server address`;
  }
  for (const node of lab.nodes) {
    const problem = findMachineProblem(node, lab) ?? findDiskProblem(node) ?? findRecordProblem(node);
    if (problem !== null) return `node ${node.applied.spec.name}: ${problem}`;
  }
  return findSpecProblem(lab);
}

function findMachineProblem(node: FrozenNode, lab: FrozenLab): string | null {
  const { type, arch, firmware } = node.machine;
  if (node.memory !== null) return 'it has saved memory';
  const [drift] = compareEnvelope(node.labSettings, lab);
  if (drift !== undefined) return `its ${drift.path} differs from that of the lab`;
  const labArch = lab.envelope.arch === 'native' ? lab.nodes[0]?.machine.arch : lab.envelope.arch;
  if (arch !== labArch) return `its architecture ${arch} differs from that of the lab`;
  if (!machineTypePatterns[arch].test(type)) return `${JSON.stringify(type)} is not a machine type for ${arch}`;
  if (arch === 'arm64' && firmware !== 'uefi') return 'arm64 boots only with UEFI';
  if ((firmware === 'uefi') !== (node.firmwareVars !== null)) return 'its UEFI variables do not match its firmware';
  const [selector = '', version = '0', ...rest] = node.image.selector.split('~');
  if (parseImageSelector(selector) === null || !/^[\w.+-]+$/u.test(version) || rest.length > 0)
    return `${JSON.stringify(node.image.selector)} is not an image name`;
  return null;
}

function findDiskProblem({ applied: { spec }, disks }: FrozenNode): string | null {
  const specified = [{ id: null, path: '/', sizeBytes: spec.rootDiskBytes }, ...spec.disks];
  if (disks.length !== specified.length) return `it has ${disks.length} disks instead of ${specified.length}`;
  for (const { id, path, sizeBytes } of specified) {
    const found = disks.find(({ disk }) => disk === id);
    if (found === undefined) return `its disk ${path} is missing`;
    if (found.sizeBytes < sizeBytes) return `its disk ${path} is smaller than its definition`;
  }
  return null;
}

function findRecordProblem({ applied, userData, loginUid, firstShareTag, provisioning }: FrozenNode): string | null {
  if ((userData === null) !== (applied.spec.userDataSha256 === null))
    return 'its user data does not match its definition';
  if (loginUid !== null && (loginUid < loginUids.min || loginUid > loginUids.max))
    return `${loginUid} is not a uid for the login user`;
  if (firstShareTag > maxShareTag) return `${firstShareTag} is not a share number`;
  const { results = [], attempt } = provisioning ?? {};
  // The next command would follow the attempt, also on the host.
  if (attempt !== undefined) return 'it has a step that is still running';
  for (const { step, digest, latestDigest } of results) {
    if (!stepNamePattern.test(step)) return `${JSON.stringify(step)} is not a step name`;
    if (![digest, latestDigest ?? digest].every((each) => stepDigestPattern.test(each)))
      return `the digest of step ${step} is invalid`;
  }
  return null;
}

/** Writes the lab as a manifest and reads that back, so that every rule for manifests also applies to archives. */
function findSpecProblem(lab: FrozenLab): string | null {
  const written = asResolvedLab(lab);
  const manifest = parseManifest(renderSavedManifest(written), 'manifest');
  const read = manifest.ok ? resolveManifest(manifest.value) : manifest;
  if (!read.ok) {
    const [message = ''] = read.failures.map(messageWithoutPosition);
    return message;
  }
  const setting = findDifferentKey(written.envelope, read.value.envelope);
  if (setting !== undefined) return `the lab's ${setting} does not match its nodes`;
  for (const [index, { spec, ports }] of written.nodes.entries()) {
    const node = read.value.nodes[index];
    const field = findDifferentKey(
      { ...spec, ports: formatForwards(ports) },
      { ...node?.spec, ports: formatForwards(node?.ports ?? []) },
    );
    if (field !== undefined) return `node ${spec.name}: the value of ${field} is invalid`;
  }
  return null;
}

function asResolvedLab({ envelope, runtime, nodes }: FrozenLab): ResolvedLab {
  const resolved = nodes.map(({ applied: { spec, ports } }) => {
    const { control: _, ...own } = spec;
    // An archive names no directory of the host.
    const checkouts = spec.checkouts?.map(({ fromShare: _from, ...each }) => ({ ...each, host: each.samePath ?? '/' }));
    return {
      // The digest of the user data is compared with its file.
      spec: { ...own, ...(checkouts && { checkouts }), userDataSha256: null },
      hostKey: spec.address,
      protect: false,
      removesProtection: false,
      ports,
      userDataFile: null,
      ownImage: true,
      at: { file: 'manifest', line: 1, column: 1 },
    };
  });
  return { envelope, runtime, adminAddress: null, nodes: resolved, groups: new Map(), skipped: [], notices: [] };
}

type Fields = { readonly [key: string]: unknown };

function findDifferentKey(left: Fields, right: Fields): string | undefined {
  const keys = Object.keys({ ...left, ...right });
  return keys.find((key) => canonicalJson(left[key] ?? null) !== canonicalJson(right[key] ?? null));
}
