// Searches the playbooks of a project and the files that they use, and reports what the user must decide.
import type { Reporter } from '../findings.ts';
import type { SourceReader } from '../source-reader.ts';
import { checkLocalPlays, checkLocalTasks } from './local-tasks.ts';
import { checkHostVariables } from './plays.ts';
import { checkLookups, checkPlugins } from './plugins.ts';
import { localHostsOf } from './servers.ts';
import { checkSubmodules } from './submodules.ts';
import type { ProjectSurvey } from './survey.ts';
import { checkVaults } from './vaults.ts';

const omittedCode =
  'the project has too much text, so some tasks or variables were not searched, starting with this file. Select fewer playbooks with --playbook';
const omittedData =
  'all tasks and variables were searched, but not all templates and copied files, starting with this file';

export function searchProject(project: ProjectSurvey, report: Reporter): void {
  const { searched, allPlaybooks, readPlays } = project;
  const everyPlay = readPlays(allPlaybooks);
  reportGaps(everyPlay.source, searched.source, report);
  checkSubmodules(project.files, report);
  if (!project.isRehearsal) {
    checkLocalPlays(everyPlay.tasks, report);
    checkLocalTasks(searched.tasks, localHostsOf(project.hosts), report);
  }
  checkHostVariables(searched.tasks, report);
  checkLookups(project, report);
  checkPlugins(project, report);
  checkVaults(project, report);
}

function reportGaps(whole: SourceReader, used: SourceReader, report: Reporter): void {
  const [code, data] = [whole.firstOmitted.code, used.firstOmitted.data];
  if (code !== null) report.behavior('script', 'search', { file: code, line: 0 }, omittedCode);
  else if (data !== null) report.note('script', 'search', { file: data, line: 0 }, omittedData);
  for (const [role, file] of used.missingRoles)
    report.note('script', `role ${role}`, { file, line: 0 }, "not among the project's roles, and so not searched");
}
