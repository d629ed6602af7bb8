// Reports the lookups and plugins that can use the network or run programs. No setting of a lab confines them.
import { posix } from 'node:path';
import type { Location } from '../files.ts';
import type { Reporter } from '../findings.ts';
import { pluginTypes } from './config.ts';
import type { Reading } from './reading.ts';
import type { ProjectSurvey } from './survey.ts';

/** These only compute values, read files or print. Every other name is reported. */
const harmless = {
  lookup:
    /^(?:cartesian|config|csvfile|dependent|dict|file|fileglob|filetree|first_found|flattened|indexed_items|ini|inventory_hostnames|items|list|merge_variables|nested|random_\w+|sequence|subelements|template|together|unvault|varnames|vars)$/u,
  callback:
    /^(?:actionable|counter_enabled|debug|default|dense|jsonl?|minimal|null|oneline|profile_(?:roles|tasks)|selective|skippy|timer|unixy|yaml)$/u,
  vars: /^host_group_vars$/u,
};
const standardCollection = /^(?:ansible\.\w+|community\.general)\./u;
const lookupCall = /(?<![\w.>$])(?:lookup|query|q)\s*\(\s*[\\'"]+([\w.]+)[\\'"]+(?:\s*,\s*[\\'"]+([\w/]+))?/gu;
const secretName =
  /(?:pass(?:word|wd|phrase)?|_pwd?|secret|token|credentials?|(?<!pub|public|public_|pub_)key)(?![a-z]|.*_(?:file|path|dir)$)/iu;
const unconfined = 'can use the network or run programs on this computer, where vm_internet does not apply';
const createsPassword =
  'creates a missing password file on this computer, which production may then use. To keep new files in the lab, repeat init with --rehearsal';

export function checkLookups({ searched, isRehearsal }: ProjectSurvey, report: Reporter): void {
  const advice = 'Check its use, or replace the value with -e or vm_ansible.overrides';
  for (const [plugin, at, term = ''] of listLookups(searched)) {
    const name = plugin.replace(standardCollection, '');
    if (harmless.lookup.test(name) || (name === 'password' && isRehearsal)) continue;
    // A password in /dev/null is not stored.
    if (term === '/dev/null' || (name === 'env' && !secretName.test(term))) continue;
    const setting = `lookup ${name}`;
    if (name === 'password') report.behavior('local_task', setting, at, createsPassword);
    else if (name === 'env') report.behavior('secret', setting, at, `may give the nodes a real secret. ${advice}`);
    else report.behavior('local_task', setting, at, { message: `${unconfined}. ${advice}`, topic: setting });
  }
}

function* listLookups({ lines, tasks }: Reading): Generator<readonly [plugin: string, at: Location, term?: string]> {
  for (const [index, { text, at }] of lines.entries()) {
    // Ansible copies these files without evaluating them.
    if (/\/files\/[^/]*(?<!\.j2|\.ya?ml)$/u.test(at.file) && !/\{[{%]/u.test(text)) continue;
    const call = text.trimEnd().endsWith('(') ? text + (lines[index + 1]?.text ?? '') : text;
    for (const { 1: name = '', 2: term = '', index: column } of call.matchAll(lookupCall))
      if (column < text.length) yield [name, at, term];
  }
  for (const { entries, at, isRole } of tasks)
    for (const key of entries.keys()) if (key.startsWith('with_') && !isRole) yield [key.slice('with_'.length), at];
}

export function checkPlugins(project: ProjectSurvey, report: Reporter): void {
  const { files, config, configFile, sources, mainPlaybooks, searched } = project;
  // Ansible loads plugins from the directories of the playbooks, inventories and roles without a setting.
  const used = [...new Set([...mainPlaybooks, ...searched.lines.map(({ at }) => at.file)])];
  const directories = [...sources, ...used.map((path) => posix.dirname(path).replace(/\/(?:tasks|meta)$/u, ''))];
  const own = new Set<string>();
  for (const type of pluginTypes) {
    const paths = [...config.pluginPaths(type), ...directories.map((each) => posix.join(each, `${type}_plugins`))];
    for (const file of new Set(paths)) {
      for (const name of files.list(file).flatMap((each) => /^(?!__)(.+)\.py$/u.exec(each)?.[1] ?? [])) {
        own.add(`${type} plugin ${name}`);
        report.behavior('local_task', `${type} plugin ${name}`, { file, line: 0 }, `${unconfined}. Read it first`);
      }
    }
  }
  for (const type of ['callback', 'vars'] as const) {
    for (const name of config.enabledPlugins[type]) {
      const setting = `${type} plugin ${name}`;
      if (own.has(setting) || harmless[type].test(name.replace(standardCollection, ''))) continue;
      const message = `${unconfined}. To turn it off, set ANSIBLE_CONFIG to a configuration without it`;
      report.behavior('local_task', setting, { file: configFile ?? files.root, line: 0 }, message);
    }
  }
}
