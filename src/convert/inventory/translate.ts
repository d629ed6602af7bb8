// Translates the inventory of real servers into a manifest. It performs no I/O of its own.
import { posix } from 'node:path';
import { fail, failure, ok, type Result } from '../../core/errors/result.ts';
import type { ResolvedLab } from '../../core/manifest/model.ts';
import { maxManagedHosts } from '../../core/manifest/validate.ts';
import { fullName } from '../../core/spec/spec.ts';
import { describeManifestErrors } from '../check.ts';
import type { ProjectFiles } from '../files.ts';
import { type Finding, Findings, type Reporter } from '../findings.ts';
import { renderHeader, renderInventory } from '../render.ts';
import { toLabel } from '../values.ts';
import { assignAddresses, chooseNetwork, networkOf } from './addresses.ts';
import { chooseInternet, type Internet, internetOf, lackingInternet, reachabilityOf } from './internet.ts';
import { layOutHosts, machineVariables, nodeMemoryBytes, type Sizing } from './layout.ts';
import { chooseLoginUid, chooseLoginUser, loginVariables } from './logins.ts';
import { type NamedServer, nameServers } from './names.ts';
import { checkPackageManager, playbookSteps, relativePath, reportOtherFiles } from './playbooks.ts';
import { addressesIn, checkRealAddresses } from './real-addresses.ts';
import { addressesOf } from './servers.ts';
import { type ProjectSurvey, surveyProject, type SurveyRequest } from './survey.ts';

/** A large project has too many for a short manifest. */
const maxHeaderFindings = 8;

export interface InventoryConversionRequest extends SurveyRequest, Sizing {
  readonly manifest: string;
  /** The first three octets of the subnet. Null keeps as many addresses as possible. */
  readonly network: string | null;
  /** If absent, the result does not set `vm_internet`. */
  readonly internet?: Internet | undefined;
  /** The manifest that the result replaces. */
  readonly replaced?: ResolvedLab | undefined;
}

export interface InventoryConversion {
  /** With an existing manifest, `text` and `machines` have only the hosts and the steps that it lacks. */
  readonly exists: boolean;
  readonly text: string;
  readonly machines: readonly { readonly name: string; readonly node: string; readonly address: string }[];
  readonly steps: readonly string[];
  /** The requested value with the project's download hosts, or null without a request. */
  readonly internet: Internet | null;
  /** Whether any node has full internet access. */
  readonly isOpen: boolean;
  /** Their paths are relative to the manifest. */
  readonly findings: readonly Finding[];
}

export function translateInventory(
  files: ProjectFiles,
  request: InventoryConversionRequest,
  existing: ResolvedLab | null,
): Result<InventoryConversion> {
  const { from, manifest } = request;
  const [findings, directory, whole] = [new Findings(), posix.dirname(manifest), { file: from, line: 0 }];
  const report = findings.about(null);
  const surveyed = surveyProject(files, request, report);
  if (!surveyed.ok) return surveyed;
  const project = surveyed.value;
  const kept = request.replaced?.nodes.find(({ hostKey }) => project.servers.some(({ key }) => key === hostKey));
  const usual = kept === undefined ? chooseNetwork(project.servers) : networkOf(kept.spec.address);
  const network = existing === null ? (request.network ?? usual) : networkOf(existing.envelope.subnet);
  const placed = placeNodes(project, { ...request, network }, existing);
  if (!placed.ok) return placed;
  const { added, present } = placed.value;
  const chosen = request.internet === undefined ? ok(null) : chooseInternet(project, request.internet, report);
  if (!chosen.ok) return chosen;
  const internet = chosen.value;
  const access = existing === null ? [internet ?? true] : internetOf(existing);
  const isReachable = reachabilityOf(project, [...access, internet ?? false]);
  const isInventoryFile = (file: string): boolean =>
    isWithin(project.sources, file) && !/\/(?:group|host)_vars\//u.test(file);
  checkRealAddresses(
    project.lines,
    { hosts: project.hosts, nodes: [...present, ...added], network, isInventoryFile, isReachable },
    report,
  );
  const list = (): readonly Finding[] =>
    findings
      .list()
      .map((each) => ({ ...each, at: { ...each.at, file: posix.relative(directory, each.at.file) || '.' } }));
  const machines = added.map(({ server, node, address }) => ({ name: server.key, node, address }));
  const summary = { machines, internet, isOpen: access.includes(true) };
  const hosts = layOutHosts(project.inventory, added);
  const steps = playbookSteps(project, directory);
  if (existing !== null) {
    reportDifferences(project, existing, present, report);
    const covered = (existing.steps ?? []).flatMap(({ action }) =>
      action.kind === 'playbook' ? posix.normalize(action.path) : [],
    );
    const isWanted = covered.length === 0 || (request.playbooks ?? []).length > 0;
    const lacking = steps
      .filter(({ playbook }) => isWanted && !covered.includes(posix.normalize(playbook)))
      .map((step) =>
        existing.steps?.some(({ name }) => name === step.name) === true
          ? { ...step, name: toLabel(step.playbook) }
          : step,
      );
    const needed = internet === null ? null : lackingInternet(access, internet);
    if (needed !== null && access.some((each) => each !== true))
      report.note(
        'manifest',
        'vm_internet',
        { file: manifest, line: 0 },
        'is already set. Replace its value, also for hosts and groups',
      );
    const vars = {
      ...(needed !== null && { vm_internet: needed }),
      ...(lacking.length > 0 && { vm_provision: lacking }),
    };
    const all = { ...(Object.keys(vars).length > 0 && { vars }), ...(added.length > 0 && hosts) };
    const text = Object.keys(all).length === 0 ? '' : renderInventory({ all });
    return ok({ exists: true, text, ...summary, steps: [], findings: list() });
  }
  reportOtherFiles(project, directory, whole, report);
  checkPackageManager(project, request.image, report);
  if (nodeMemoryBytes(request, added.length) * added.length > request.machine.memoryBytes)
    report.behavior(
      'machine',
      'memory',
      whole,
      'the nodes need more memory than this machine has. Select fewer with --limit, or use a remote lab',
    );
  const user = chooseLoginUser(project.servers, project.remoteUsers, report);
  const vars = {
    ...machineVariables(request, added.length),
    ...(internet !== null && { vm_internet: internet }),
    node_admin_username: user,
    node_admin_uid: chooseLoginUid(project.lines, user),
    ...(steps.length > 0
      ? { vm_provision: steps }
      : { vm_inventory: project.sources.map((path) => relativePath(directory, path)) }),
  };
  const body = renderInventory({ all: { vars, ...hosts } });
  for (const message of describeManifestErrors(files, manifest, body))
    report.behavior('manifest', posix.basename(manifest), whole, message);
  const header = renderHeader(posix.relative(directory, from) || '.', list(), maxHeaderFindings);
  return ok({ exists: false, text: header + body, ...summary, steps: steps.map(({ name }) => name), findings: list() });
}

/** The nodes of an existing manifest keep their addresses and names. */
function placeNodes(
  { servers, hosts, inventories, lines, remoteUsers }: ProjectSurvey,
  { from, manifest, network, replaced }: InventoryConversionRequest & { readonly network: string },
  existing: ResolvedLab | null,
): Result<Readonly<Record<'added' | 'present', readonly NamedServer[]>>> {
  const refuse = (problem: string): Result<never> =>
    fail(failure('inventory_refused', { file: from, line: 0, problem }));
  const { nodes = [], skipped = [] } = existing ?? {};
  const present = nodes.flatMap(({ hostKey, spec }) =>
    hosts
      .filter(({ key }) => key === hostKey)
      .map((server) => ({ server, address: spec.address, node: spec.name, variables: {} })),
  );
  if (existing !== null && (present.length === 0 || from === manifest))
    return fail(failure('manifest_exists', { path: manifest }));
  if (existing === null && isWithin(inventories, manifest))
    return refuse(
      'Ansible would read a manifest in this directory as part of the real inventory. Run init outside it, or name one file',
    );
  const listed = new Set([...nodes, ...skipped].map(({ hostKey }) => hostKey));
  const missing = servers.filter(({ key }) => !listed.has(key));
  const count = nodes.length + missing.length;
  if (count > maxManagedHosts)
    return refuse(
      `${count} hosts need a node, but a lab has at most ${maxManagedHosts}. Select hosts or groups with --limit`,
    );
  const mentioned = new Set([...hosts.flatMap(addressesOf), ...lines.flatMap(({ text }) => addressesIn(text))]);
  const previous = new Map(replaced?.nodes.map(({ hostKey, spec }) => [hostKey, spec.address]));
  const addresses = assignAddresses(missing, {
    network,
    previous,
    taken: nodes.map(({ spec }) => spec.address),
    mentioned,
  });
  const named = nameServers(
    addresses,
    nodes.flatMap(({ spec }) => [spec.name, fullName(spec), ...spec.aliases]),
  );
  const added = named.map((node) => ({
    ...node,
    variables: { ...node.variables, ...loginVariables(node.server, remoteUsers) },
  }));
  return ok({ added, present });
}

/** Names what a new conversion would write differently for the nodes of an existing manifest. */
function reportDifferences(
  { inventory, servers, remoteUsers }: ProjectSurvey,
  { groups, envelope, nodes: resolved }: ResolvedLab,
  present: readonly NamedServer[],
  report: Reporter,
): void {
  const user = chooseLoginUser(servers, remoteUsers, new Findings().about(null));
  for (const { server, node } of present) {
    const tell = (message: string): void => {
      report.note('manifest', server.key, server.at, message);
    };
    const hasRootLogin = resolved.some(({ spec }) => spec.name === node && spec.rootLogin === true);
    if (!servers.some(({ key }) => key === server.key))
      tell('is not selected, but stays until you remove it from the manifest');
    else if ('vm_root_login' in loginVariables(server, remoteUsers) && !hasRootLogin) tell('needs vm_root_login: true');
    else if (user !== envelope.user && remoteUsers.includes(user)) tell(`needs node_admin_username: ${user}`);
  }
  // Ansible merges the groups of both files, so a node would stay in a group that its host has left.
  for (const group of inventory.groups.keys()) {
    const members = inventory.members(group);
    const nodes: readonly string[] = groups.get(group) ?? [];
    for (const { server, node } of group === 'ungrouped' ? [] : present) {
      const isMember = members.includes(server.key);
      if (isMember === nodes.includes(node)) continue;
      report.behavior(
        'inventory',
        server.key,
        server.at,
        `has ${isMember ? 'joined' : 'left'} the group ${group}. Edit the manifest to match`,
      );
    }
  }
}

function isWithin(paths: readonly string[], file: string): boolean {
  return paths.some((path) => `${file}/`.startsWith(`${path}/`));
}
