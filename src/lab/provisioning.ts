// Reads the files that the steps and guest settings of a manifest name. Executes nothing.
import { basename, dirname, relative, resolve } from 'node:path';
import { pathsInArguments, playbookSettings } from '../core/ansible/playbook-arguments.ts';
import { isAtOrBelow } from '../core/base/paths.ts';
import { gitDirectoryFilter, type ShareFiles } from '../core/copy/shares.ts';
import { manifestPart, type PlaybookInputs } from '../core/copy/template-key.ts';
import { fail, failure, type Failure, ok, type Result } from '../core/errors/result.ts';
import { withoutDestinations } from '../core/manifest/internet-readers.ts';
import type { LoadedManifest } from '../core/manifest/loaded.ts';
import type { ResolvedLab } from '../core/manifest/model.ts';
import type { Provisioning } from '../core/provision/model.ts';
import type { Part } from '../core/provision/parts.ts';
import { filePart, prepareProvisioning, type StepFile } from '../core/provision/prepare.ts';
import type { HostEnvironment } from '../core/provision/settings.ts';
import { copyOptions, directorySource, type FileTree, runsOnControl, sentTree } from '../core/provision/trees.ts';
import type { ShareSpec } from '../core/spec/spec.ts';
import { digestPolicy, readAnsiblePolicy } from './ansible/policy.ts';
import type { ReadOnlyPorts } from './environment.ts';
import type { AppliedSpecs } from './manifest.ts';

/** The certificates reach the guest in one environment variable, which Linux limits to 128 KiB. */
const maxCertificateBytes = 96 * 1024;

type Ports = Pick<ReadOnlyPorts, 'manifests' | 'client' | 'identifiers' | 'layout'>;

/** Returns undefined without a manifest, because the state holds no step definitions. */
export async function loadProvisioning(
  ports: Ports,
  manifest: LoadedManifest | AppliedSpecs,
  env: HostEnvironment,
): Promise<Result<Provisioning | undefined>> {
  return manifest.desired === null ? ok(undefined) : readProvisioning(ports, manifest, env);
}

export async function readProvisioning(
  ports: Ports,
  manifest: LoadedManifest,
  env: HostEnvironment,
): Promise<Result<Provisioning>> {
  if (ports.client !== undefined) return ports.client.loadProvisioning(env);
  const { desired, inventory } = manifest;
  const excluded = await findExcluded(ports, manifest);
  const [files, certificates, policy] = await Promise.all([
    readStepFiles(ports, manifest, excluded),
    readCaFiles(ports, manifest),
    readAnsiblePolicy(
      ports.manifests,
      manifest,
      desired.steps?.some(runsOnControl) === true ? { excluded } : undefined,
    ),
  ]);
  if (!files.ok || !certificates.ok || !policy.ok)
    return fail(...[files, certificates, policy].flatMap((each) => (each.ok ? [] : each.failures)));
  const { sha256 } = ports.identifiers;
  return ok(
    prepareProvisioning(desired, {
      files: files.value,
      certificates: certificates.value,
      inventory,
      policy: policy.value,
      excluded,
      env,
      sha256,
    }),
  );
}

async function findExcluded({ manifests, layout }: Ports, { desired, inventory }: LoadedManifest): Promise<string[]> {
  if (desired.steps === undefined) return [];
  const excluded = [layout.home, layout.cache];
  for (const source of [...desired.steps, ...desired.nodes].flatMap(({ env = {} }) => Object.values(env))) {
    if (typeof source === 'string' || !('fromFile' in source)) continue;
    excluded.push((await manifests.expandPath(source.fromFile, inventory.directory)) ?? source.fromFile);
  }
  return [...new Set(excluded)];
}

/** Ansible reads these by itself, beside the inventory or the playbook. */
export const ansibleFiles = ['ansible.cfg', 'group_vars', 'host_vars'];

/** Reads everything that the key of a template covers: the files of the steps, the inputs of the playbooks, and the shares. */
export async function readSteps(
  ports: Ports,
  manifest: LoadedManifest | AppliedSpecs,
  env: HostEnvironment,
): Promise<Result<StepFiles>> {
  if (manifest.desired === null) throw new Error('a template needs a manifest');
  const provisioning = await readProvisioning(ports, manifest, env);
  if (!provisioning.ok) return provisioning;
  const playbooks = await readPlaybookInputs(ports, provisioning.value);
  if (!playbooks.ok) return playbooks;
  const shares = await readShares(ports, manifest.desired, provisioning.value);
  return shares.ok
    ? ok({ provisioning: provisioning.value, playbooks: playbooks.value, shares: shares.value })
    : shares;
}

/** The shares of a remote lab are on the server, so this never asks the client. */
async function readShares(
  ports: Ports,
  { nodes }: ResolvedLab,
  { steps, excluded }: Provisioning,
): Promise<Result<readonly ShareFiles[]>> {
  const all = nodes.flatMap(({ spec, shareInputs }) =>
    spec.shares.map((share) => ({ ...share, inputs: shareInputs?.[share.guest], spec })),
  );
  // A playbook on the host can also write to the directory of a read-only share.
  const writesOnHost = steps.some(({ action }) => action.kind === 'playbook' && action.runOn === 'host');
  const shares: ShareFiles[] = [];
  for (const { host, guest, gitDirectoryOf } of all) {
    if (shares.some((share) => share.host === host && share.guest === guest)) continue;
    const same = all.filter((share) => share.host === host && share.guest === guest);
    if (gitDirectoryOf !== undefined && same.every((share) => share.gitDirectoryOf !== undefined)) {
      const isWritten = writesOnHost || same.some(({ readonly }) => !readonly);
      const listing = isWritten ? await ports.manifests.listShare(host, gitDirectoryFilter) : null;
      shares.push({ host, guest, isGitDirectory: true, inputs: [], confidential: [], hasUserData: false, listing });
      continue;
    }
    const hidden = await hiddenDirectories(ports, host, same);
    const hiddenPaths = hidden.map((entry) => resolve(host, entry));
    const paths = same.flatMap(({ inputs = [] }) => inputs.map((written) => resolve(guest, written)));
    const named = [...new Set(paths.sort())]
      .map((name) => ({ name, path: resolve(host, relative(guest, name)) }))
      .filter(({ path }) => !hiddenPaths.some((each) => isAtOrBelow(path, each)));
    const read = await readInputs(ports, `inputs of the share ${guest}`, named, {
      secretFiles: excluded,
      hidden: hiddenPaths,
    });
    if (!read.ok) return read;
    const { declared: inputs, confidential } = read.value;
    const isDeclared = same.every((share) => share.inputs !== undefined);
    const hasUserData = same.some(({ spec }) => spec.userDataSha256 !== null);
    const isWatched =
      writesOnHost ||
      same.some(({ readonly }) => !readonly) ||
      (hasUserData && (!isDeclared || confidential.length > 0));
    const listing = isWatched ? await ports.manifests.listShare(host, { hidden }) : null;
    const samePath = same.find((share) => share.samePath !== undefined)?.samePath;
    shares.push({
      host,
      guest,
      ...(samePath !== undefined && { samePath }),
      inputs: isDeclared ? inputs : null,
      confidential,
      hasUserData,
      listing,
    });
  }
  return ok(shares);
}

/** The `guest_dirs` in which no node sees the host's files. */
async function hiddenDirectories(
  { manifests }: Ports,
  host: string,
  shares: readonly ShareSpec[],
): Promise<readonly string[]> {
  const common = (shares[0]?.guestDirs ?? []).filter((entry) =>
    shares.every(({ guestDirs = [] }) => guestDirs.includes(entry)),
  );
  if (common.length === 0) return [];
  const { blocked } = await manifests.inspectShare(host, common);
  return common.filter((entry) => blocked.every((each) => each.entry !== entry));
}

export async function readPlaybookInputs(
  { manifests, client, identifiers, layout }: Ports,
  provisioning: Provisioning,
): Promise<Result<StepFiles['playbooks']>> {
  if (client !== undefined) return client.readPlaybookInputs();
  const { steps, inventory } = provisioning;
  const policy = await digestPolicy({ manifests, identifiers, layout }, provisioning.policy);
  if (!policy.ok) return policy;
  const playbooks = new Map<string, PlaybookInputs>();
  for (const step of steps) {
    const { name, action, inputs } = step;
    if (action.kind !== 'playbook' || inputs === undefined || step.manual === true || step.digests.size === 0) continue;
    const input = { subject: `step ${name}`, source: 'input', excluded: [layout.home, layout.cache] } as const;
    const inspect = async (written: string, filter: Partial<FileTree>): Promise<Result<StepFile>> => {
      const path = (await manifests.expandPath(written, inventory.directory)) ?? written;
      return manifests.inspectTree({ ...input, ...filter, path });
    };
    const paths = await Promise.all(
      inputs.map(async (written) => ({
        name: written,
        path: (await manifests.expandPath(written, inventory.directory)) ?? written,
      })),
    );
    const read = await readInputs({ manifests, layout }, input.subject, paths, { secretFiles: provisioning.excluded });
    if (!read.ok) return read;
    const { declared } = read.value;
    const confidential = [
      ...policy.value,
      { name: manifestPart, digest: identifiers.sha256(withoutDestinations(inventory.text)) },
      ...read.value.confidential,
    ];
    const places = [{ directory: inventory.directory, only: ansibleFiles, suffix: '' }];
    if (dirname(action.path) !== inventory.directory)
      places.push({ directory: dirname(action.path), only: ansibleFiles, suffix: ' beside the playbook' });
    // On the control node, the paths are in the guest or in the project.
    const named = action.runOn === 'host' ? pathsInArguments(playbookSettings(step).stepArguments ?? []) : [];
    for (const written of named) {
      const path = (await manifests.expandPath(written, inventory.directory)) ?? written;
      places.push({ directory: dirname(path), only: [basename(path), ...ansibleFiles], suffix: ' from args' });
    }
    for (const { directory, only, suffix } of places) {
      const found = await inspect(directory, { only });
      if (!found.ok) return found;
      confidential.push(...variableFiles(found.value).map((part) => ({ ...part, name: `${part.name}${suffix}` })));
    }
    const project = sentTree(provisioning, step);
    const sent = project === null ? null : await manifests.inspectTree(project);
    // A project that cannot be read matches no template, and fails the step if that runs.
    if (sent !== null) confidential.push({ name: 'a file of the project', digest: sent.ok ? sent.value.digest : '' });
    playbooks.set(name, { declared, confidential });
  }
  return ok(playbooks);
}

/** Digests the `inputs` of a playbook or a share. */
async function readInputs(
  { manifests, layout }: Pick<Ports, 'manifests' | 'layout'>,
  subject: string,
  inputs: readonly { readonly name: string; readonly path: string }[],
  { secretFiles, hidden = [] }: { readonly secretFiles: readonly string[]; readonly hidden?: readonly string[] },
): Promise<Result<PlaybookInputs>> {
  const declared: Part[] = [];
  const confidential: Part[] = [];
  const excluded = [layout.home, layout.cache, ...hidden];
  for (const { name, path } of inputs) {
    const file = await manifests.inspectTree({ subject, path, source: 'input', excluded, secretFiles });
    if (!file.ok) return file;
    declared.push(filePart(name, file.value));
    const { secretDigest: digest } = file.value;
    if (digest !== undefined) confidential.push({ name: `a secret file in ${name}`, digest });
  }
  return ok({ declared, confidential });
}

/** Each needs a slow digest, so many files are named only by their top directory. */
const maxVariableFiles = 8;

function variableFiles({ part }: StepFile): readonly Part[] {
  const flatten = ({ name, digest, entries = [] }: Part): readonly Part[] =>
    entries.length === 0
      ? [{ name, digest }]
      : entries.flatMap((each) => flatten({ ...each, name: `${name}/${each.name}` }));
  const top = part?.entries ?? [];
  const files = top.flatMap(flatten);
  return files.length > maxVariableFiles ? top.map(({ name, digest }) => ({ name, digest })) : files;
}

async function readStepFiles(
  { manifests }: Ports,
  { desired, inventory }: LoadedManifest,
  excluded: readonly string[],
): Promise<Result<ReadonlyMap<string, StepFile>>> {
  const files = new Map<string, StepFile>();
  const failures: Failure[] = [];
  for (const { name, action, nodes, manual } of desired.steps ?? []) {
    if (!('path' in action)) continue;

    const path = (await manifests.expandPath(action.path, inventory.directory)) ?? action.path;
    const unread = { path, digest: `unread ${path}`, isDirectory: false, mode: 0, bytes: new Uint8Array() };
    if (nodes.length === 0) {
      // The step cannot run, so its files need not exist.
      files.set(name, unread);
      continue;
    }
    const named = { subject: `step ${name}`, path };
    const file =
      action.kind === 'copy'
        ? await manifests.inspectTree({
            ...named,
            source: directorySource(action.path),
            excluded,
            ...copyOptions(action),
          })
        : await manifests.inspectStepFile(named);
    const problem = file.ok ? undefined : file.failures.find((each) => each.reason === 'step_file_unusable');
    if (file.ok) files.set(name, file.value);
    else if (manual === true && problem !== undefined) files.set(name, { ...unread, problem });
    else failures.push(...file.failures);
    if (action.kind === 'playbook' && action.runOn === 'control' && !isAtOrBelow(path, inventory.directory)) {
      const outside = "is outside the manifest's directory, which is all that the control node receives";
      failures.push(failure('step_file_unusable', { ...named, problem: outside }));
    }
  }
  return failures.length > 0 ? fail(...failures) : ok(files);
}

async function readCaFiles(
  { manifests }: Ports,
  { desired, inventory }: LoadedManifest,
): Promise<Result<ReadonlyMap<string, string>>> {
  const certificates = new Map<string, string>();
  let totalBytes = 0;
  for (const written of new Set(desired.nodes.flatMap(({ settings }) => settings?.caCerts ?? []))) {
    const named = {
      subject: 'vm_ca_certs',
      path: (await manifests.expandPath(written, inventory.directory)) ?? written,
    };
    const pem = await manifests.readCertificates(named);
    if (!pem.ok) return pem;
    totalBytes += pem.value.length;
    if (totalBytes > maxCertificateBytes) {
      const problem = 'brings the certificates to more than 96 KiB; list only those that the guest lacks';
      return fail(failure('step_file_unusable', { ...named, problem }));
    }
    certificates.set(written, pem.value);
  }
  return ok(certificates);
}

export interface StepFiles {
  readonly provisioning: Provisioning;
  /** By step name. Lacks the playbooks that declare no inputs. */
  readonly playbooks: ReadonlyMap<string, PlaybookInputs>;
  readonly shares?: readonly ShareFiles[];
}
