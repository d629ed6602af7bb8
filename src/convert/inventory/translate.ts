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
import { assignAddresses, chooseNetwork, networkOf } from './addresses.ts';
import { layOutHosts, machineVariables, nodeMemoryBytes, playbookStep, type Sizing } from './layout.ts';
import { chooseLoginUser, loginVariables } from './logins.ts';
import { type NamedServer, nameServers } from './names.ts';
import { addressesIn, checkRealAddresses } from './real-addresses.ts';
import { addressesOf } from './servers.ts';
import { type ProjectSurvey, surveyProject, type SurveyRequest } from './survey.ts';

/** A large project has too many for a short manifest. */
const maxHeaderFindings = 8;

export interface InventoryConversionRequest extends SurveyRequest, Sizing {
  readonly manifest: string;
  /** The first three octets of the subnet. Null keeps as many addresses as possible. */
  readonly network: string | null;
}

export interface InventoryConversion {
  /** With an existing manifest, `text` and `machines` have only the hosts and the step that it lacks. */
  readonly exists: boolean;
  readonly text: string;
  readonly machines: readonly { readonly name: string; readonly node: string; readonly address: string }[];
  readonly step: string | undefined;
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
  const network =
    existing === null ? (request.network ?? chooseNetwork(project.servers)) : networkOf(existing.envelope.subnet);
  const placed = placeNodes(project, { ...request, network }, existing);
  if (!placed.ok) return placed;
  const { added, present } = placed.value;
  const isInventoryFile = (file: string): boolean =>
    isWithin(project.sources, file) && !/\/(?:group|host)_vars\//u.test(file);
  checkRealAddresses(
    project.lines,
    { hosts: project.hosts, nodes: [...present, ...added], network, isInventoryFile },
    report,
  );
  const list = (): readonly Finding[] =>
    findings
      .list()
      .map((each) => ({ ...each, at: { ...each.at, file: posix.relative(directory, each.at.file) || '.' } }));
  const machines = added.map(({ server, node, address }) => ({ name: server.key, node, address }));
  const hosts = layOutHosts(project.inventory, added);
  const step = playbookStep(project, project.sources, directory);
  if (existing !== null) {
    reportMovedHosts(project, existing, present, report);
    const lacksStep = step !== undefined && existing.steps?.some(({ action }) => action.kind === 'playbook') !== true;
    const all = { ...(lacksStep && { vars: { vm_provision: [step] } }), ...(added.length > 0 && hosts) };
    const text = Object.keys(all).length === 0 ? '' : renderInventory({ all });
    return ok({ exists: true, text, machines, step: undefined, findings: list() });
  }
  if (step === undefined)
    report.note(
      'provisioner',
      'playbook',
      whole,
      'there is no site.yml, so the manifest has no step. --playbook names another file',
    );
  if (nodeMemoryBytes(request, added.length) * added.length > request.machine.memoryBytes)
    report.behavior(
      'machine',
      'memory',
      whole,
      'the nodes need more memory than this machine has. Select fewer with --limit, or use a remote lab',
    );
  const vars = {
    ...machineVariables(request, added.length),
    node_admin_username: chooseLoginUser(project.servers, project.remoteUsers, report),
    // As on a real server. Hardening disables the accounts below this uid.
    node_admin_uid: 1000,
    ...(step && { vm_provision: [step] }),
  };
  const body = renderInventory({ all: { vars, ...hosts } });
  for (const message of describeManifestErrors(files, manifest, body))
    report.behavior('manifest', posix.basename(manifest), whole, message);
  const header = renderHeader(posix.relative(directory, from) || '.', list(), maxHeaderFindings);
  return ok({ exists: false, text: header + body, machines, step: step?.name, findings: list() });
}

/** The nodes of an existing manifest keep their addresses and names. */
function placeNodes(
  { servers, hosts, inventories, lines, remoteUsers }: ProjectSurvey,
  { from, manifest, network }: Readonly<Record<'from' | 'manifest' | 'network', string>>,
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
  const addresses = assignAddresses(missing, { network, taken: nodes.map(({ spec }) => spec.address), mentioned });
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

/** Ansible merges the groups of both files, so a node would stay in a group that its host has left. */
function reportMovedHosts(
  { inventory }: ProjectSurvey,
  { groups }: ResolvedLab,
  present: readonly NamedServer[],
  report: Reporter,
): void {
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
