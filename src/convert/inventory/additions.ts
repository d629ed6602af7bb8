// Compares an inventory with an existing manifest, and renders the hosts and steps that the manifest lacks.
import { posix } from 'node:path';
import { isRehearsal } from '../../core/ansible/rehearsal.ts';
import { fail, failure, ok, type Result } from '../../core/errors/result.ts';
import type { ResolvedLab } from '../../core/manifest/model.ts';
import { isWithin, type ProjectFiles, resolvePath } from '../files.ts';
import { Findings, type Reporter } from '../findings.ts';
import { renderInventory } from '../render.ts';
import { toLabel } from '../values.ts';
import { networkOf } from './addresses.ts';
import { findCertificateNode } from './certificates.ts';
import { internetOf, lackingInternet } from './internet.ts';
import { layOutHosts } from './layout.ts';
import { checkLogins, chooseLoginUser, loginVariables } from './logins.ts';
import type { NamedServer } from './names.ts';
import {
  type InventoryConversion,
  type InventoryConversionRequest,
  placeServers,
  relativeFindings,
} from './placement.ts';
import { playbookSteps } from './playbooks.ts';
import { searchProject } from './search.ts';
import { type ProjectSurvey, surveyProject } from './survey.ts';

export function findAdditions(
  files: ProjectFiles,
  request: InventoryConversionRequest,
  existing: ResolvedLab,
): Result<InventoryConversion> {
  const { from, manifest } = request;
  const [findings, directory] = [new Findings(), posix.dirname(manifest)];
  const report = findings.about(null);
  const { localTasks, overrides } = existing.ansible ?? {};
  const wasRehearsal = isRehearsal(existing.ansible);
  const settings = { isRehearsal: request.isRehearsal === true || wasRehearsal, hasOverrides: overrides !== undefined };
  const visible = overrides === undefined ? files : withOverrides(files, directory, overrides);
  const surveyed = surveyProject(visible, { ...request, ...settings }, report);
  if (!surveyed.ok) return surveyed;
  const project = surveyed.value;
  searchProject(project, report);
  const present = existing.nodes.flatMap(({ hostKey, spec: { address, name } }) =>
    project.hosts
      .filter(({ key }) => key === hostKey)
      .map((host) => ({
        server: project.servers.find(({ key }) => key === hostKey) ?? host,
        address,
        node: name,
        variables: {},
      })),
  );
  if (present.length === 0 || from === manifest) return fail(failure('manifest_exists', { path: manifest }));
  const [network, access] = [networkOf(existing.envelope.subnet), internetOf(existing)];
  const placed = placeServers(project, request, { ...existing, network, present, access }, report);
  if (!placed.ok) return placed;
  const { added, amended, summary } = placed.value;
  reportDifferences(project, existing, present, report);
  const needed = summary.internet === null ? null : lackingInternet(access, summary.internet);
  if (needed !== null && access.some((each) => each !== true)) {
    const message = 'is already set. Replace its value, also for hosts and groups';
    report.note('manifest', 'vm_internet', { file: manifest, line: 0 }, message);
  }
  if (project.isRehearsal && localTasks === true)
    report.note('manifest', 'local_tasks', { file: manifest, line: 0 }, 'is already set. Replace its value');
  const steps = lackingSteps(project, request, existing, findCertificateNode(project, existing, report));
  const vars = {
    ...(needed !== null && { vm_internet: needed }),
    ...(project.isRehearsal && !wasRehearsal && { vm_ansible: { local_tasks: false } }),
    ...(steps.length > 0 && { vm_provision: steps }),
  };
  const hosts = added.length + amended.size > 0 && layOutHosts(project.inventory, added, amended);
  const all = { ...(Object.keys(vars).length > 0 && { vars }), ...hosts };
  const text = Object.keys(all).length === 0 ? '' : renderInventory({ all });
  return ok({ exists: true, text, ...summary, findings: relativeFindings(files, findings, directory) });
}

/** The files as a run sees them. `overrides` mirrors `directory`, and may be relative to it. */
function withOverrides(files: ProjectFiles, directory: string, overrides: string): ProjectFiles {
  const mirror = resolvePath(files, directory, overrides);
  return {
    ...files,
    inspect(path) {
      const original = files.inspect(path);
      if (original?.kind !== 'file' || !isWithin([directory], path)) return original;
      const replacement = files.inspect(posix.join(mirror, posix.relative(directory, path)));
      return replacement?.kind === 'file' ? replacement : original;
    },
  };
}

/** A manifest that has a playbook gets only those that the user has named. */
function lackingSteps(
  project: ProjectSurvey,
  { manifest, playbooks }: InventoryConversionRequest,
  { steps = [] }: ResolvedLab,
  hiddenNode: string | undefined,
): readonly object[] {
  const covered = steps.flatMap(({ action }) => (action.kind === 'playbook' ? posix.normalize(action.path) : []));
  if (covered.length > 0 && (playbooks ?? []).length === 0) return [];
  return playbookSteps(project, posix.dirname(manifest), hiddenNode)
    .filter(({ playbook }) => !covered.includes(posix.normalize(playbook)))
    .map((step) => (steps.some(({ name }) => name === step.name) ? { ...step, name: toLabel(step.playbook) } : step));
}

/** Names what a new conversion would write differently for the nodes of an existing manifest. */
function reportDifferences(
  project: ProjectSurvey,
  { groups, envelope, nodes: resolved }: ResolvedLab,
  present: readonly NamedServer[],
  report: Reporter,
): void {
  const [{ inventory, servers, remoteUsers }, user] = [project, chooseLoginUser(project)];
  // The manifest's user may be a choice, so another account is only a note.
  checkLogins(project, envelope.user, { behavior: report.note, note: () => undefined });
  for (const { server, node } of present) {
    const tell = (message: string): void => {
      report.note('manifest', server.key, server.at, message);
    };
    const hasRootLogin = resolved.some(({ spec }) => spec.name === node && spec.rootLogin === true);
    if (!servers.some(({ key }) => key === server.key))
      tell('is not selected, but stays until you remove it from the manifest');
    else if ('vm_root_login' in loginVariables(server, remoteUsers) && !hasRootLogin) tell('needs vm_root_login: true');
    else if (user !== envelope.user && remoteUsers.some((each) => each.user === user))
      tell(`needs node_admin_username: ${user}`);
  }
  // Ansible merges the groups of both files, so a node would stay in a group that its host has left.
  for (const group of inventory.groups.keys()) {
    const members = inventory.members(group);
    const nodes: readonly string[] = groups.get(group) ?? [];
    for (const { server, node } of group === 'ungrouped' ? [] : present) {
      const isMember = members.includes(server.key);
      if (isMember === nodes.includes(node)) continue;
      const message = `has ${isMember ? 'joined' : 'left'} the group ${group}. Edit the manifest to match`;
      report.behavior('inventory', server.key, server.at, { message, topic: 'membership' });
    }
  }
}
