// The part of a conversion that a new and an existing manifest share: the added nodes, and the real servers that they reach.
import { fail, failure, ok, type Result } from '../../core/errors/result.ts';
import type { ResolvedLab } from '../../core/manifest/model.ts';
import { maxManagedHosts } from '../../core/manifest/validate.ts';
import { listedInSubnet } from '../../core/network/subnet-overlap.ts';
import { serverAddressesOf } from '../../core/spec/addresses.ts';
import { fullName } from '../../core/spec/spec.ts';
import { isVariableFile, isWithin, portablePath, type ProjectFiles } from '../files.ts';
import type { Finding, Findings, Reporter } from '../findings.ts';
import type { Options } from '../values.ts';
import { assignAddresses } from './addresses.ts';
import { chooseInternet, entriesOf, type Internet, reachabilityOf } from './internet.ts';
import type { Sizing } from './layout.ts';
import { loginVariables } from './logins.ts';
import { type NamedServer, nameServers } from './names.ts';
import { checkNeededHosts } from './needed-hosts.ts';
import { configureNetworks } from './node-networks.ts';
import type { PlaybookRun } from './playbooks.ts';
import { addressesIn, checkRealAddresses } from './real-addresses.ts';
import { addressesOf } from './servers.ts';
import type { ProjectSurvey, SurveyRequest } from './survey.ts';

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
  /** Whether the manifest's steps run `certificateScript`. */
  readonly needsCertificateScript?: boolean;
  /** Absent for an existing manifest. */
  readonly run?: PlaybookRun;
  /** The requested value with the project's download hosts, or null without a request. */
  readonly internet: Internet | null;
  /** The listed servers in the lab's own subnet. */
  readonly overlapping: readonly string[];
  /** Their paths are relative to the manifest, or start with ~. */
  readonly findings: readonly Finding[];
}

/** The lab that the servers join. Its nodes keep their addresses and names. */
interface Site extends Pick<ResolvedLab, 'nodes' | 'skipped'> {
  /** Absent for a new manifest. */
  readonly runtime?: ResolvedLab['runtime'];
  readonly ansible?: ResolvedLab['ansible'];
  readonly network: string;
  readonly present: readonly NamedServer[];
  /** The values of `vm_internet` that apply besides the requested value. */
  readonly access: readonly Internet[];
}

interface Placement {
  readonly added: readonly NamedServer[];
  /** By host: the variables that its existing node lacks. */
  readonly amended: ReadonlyMap<string, Options>;
  readonly summary: Pick<InventoryConversion, 'machines' | 'internet' | 'overlapping'>;
}

export function placeServers(
  project: ProjectSurvey,
  request: InventoryConversionRequest,
  site: Site,
  report: Reporter,
): Result<Placement> {
  const internet = request.internet === undefined ? ok(null) : chooseInternet(project, request.internet, report);
  if (!internet.ok) return internet;
  const entries = entriesOf(internet.value ?? false);
  const added = addNodes(project, request, site, entries);
  if (!added.ok) return added;
  const isReachable = reachabilityOf([...site.access, internet.value ?? false]);
  const isInventoryFile = (file: string): boolean => isWithin(project.sources, file) && !isVariableFile(file);
  const lab = { nodes: [...site.present, ...added.value], network: site.network };
  const nodes = project.isRehearsal ? lab.nodes : [];
  const { variables, serverAddresses } = configureNetworks(
    project,
    { ...lab, nodes, existing: site.nodes, isBridged: site.runtime?.network === 'bridge' },
    report,
  );
  const amended = new Map<string, Options>();
  for (const { server, node } of site.present) {
    const lacking = variables.get(node);
    if (lacking !== undefined) amended.set(server.key, lacking);
  }
  const hasStatedFacts = project.isRehearsal || serverAddresses.size > 0;
  checkNeededHosts(project, { hasStatedFacts, manifest: request.manifest, overrides: site.ansible?.overrides }, report);
  checkRealAddresses(
    project.searched.lines,
    { hosts: project.hosts, ...lab, serverAddresses, isInventoryFile, isReachable },
    report,
  );
  const machines = added.value.map(({ server, node, address }) => ({ name: server.key, node, address }));
  const overlapping = listedInSubnet(
    entries,
    lab.nodes.map(({ address }) => address),
  );
  return ok({
    added: added.value.map((each) => ({ ...each, variables: { ...variables.get(each.node), ...each.variables } })),
    amended,
    summary: { machines, internet: internet.value, overlapping },
  });
}

function addNodes(
  project: ProjectSurvey,
  { from, replaced }: InventoryConversionRequest,
  { nodes, skipped, network }: Site,
  destinations: readonly string[],
): Result<readonly NamedServer[]> {
  const listed = new Set([...nodes, ...skipped].map(({ hostKey }) => hostKey));
  const missing = project.servers.filter(({ key }) => !listed.has(key));
  const count = nodes.length + missing.length;
  if (count > maxManagedHosts)
    return refuse(
      from,
      `${count} hosts need a node, but a lab has at most ${maxManagedHosts}. Select hosts or groups with --limit`,
    );
  const previous = new Map(replaced?.nodes.map(({ hostKey, spec }) => [hostKey, spec.address]));
  const addresses = assignAddresses(missing, {
    network,
    previous,
    taken: nodes.flatMap(({ spec }) => [spec.address, ...serverAddressesOf(spec)]),
    mentioned: mentionedAddresses(project, destinations),
  });
  const named = nameServers(
    addresses,
    nodes.flatMap(({ spec }) => [spec.name, fullName(spec), ...spec.aliases]),
  );
  const added = named.map((node) => ({
    ...node,
    variables: { ...node.variables, ...loginVariables(node.server, project.remoteUsers) },
  }));
  return ok(added);
}

export function mentionedAddresses(project: ProjectSurvey, destinations: readonly string[]): ReadonlySet<string> {
  return new Set([
    ...project.hosts.flatMap(addressesOf),
    ...project.readPlays(project.mainPlaybooks).lines.flatMap(({ text }) => addressesIn(text)),
    ...destinations.flatMap(addressesIn),
  ]);
}

export function refuse(file: string, problem: string): Result<never> {
  return fail(failure('inventory_refused', { file, line: 0, problem }));
}

export function relativeFindings(files: ProjectFiles, findings: Findings, directory: string): readonly Finding[] {
  const locate = (file: string): string => portablePath(files, directory, file);
  return findings.list().map((each) => ({ ...each, at: { ...each.at, file: locate(each.at.file) } }));
}
