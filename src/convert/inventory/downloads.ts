// Finds the hosts from which a project's tasks download, if a task or a plain variable spells them out.
import { parseDestination } from '../../core/network/destinations.ts';
import type { Location } from '../files.ts';
import type { Line } from '../source-reader.ts';
import { argumentsOf, scalarsOf, type AnsibleTask } from './tasks.ts';

const packageArguments = ['name', 'pkg'];
const maxVariableDepth = 3;
const maxExpandedLength = 4096;

/** The arguments that hold the URL of a download. `uri` is absent, because it usually calls a service. */
const urlArguments = Object.entries({
  apk: ['repository'],
  apt: ['deb'],
  apt_key: ['url'],
  apt_repository: ['repo'],
  deb822_repository: ['uris', 'signed_by'],
  dnf: packageArguments,
  dnf5: packageArguments,
  flatpak_remote: ['flatpakrepo_url'],
  gem: ['repository', 'source'],
  get_url: ['url', 'checksum'],
  git: ['repo', 'name'],
  helm: ['chart_ref', 'chart_repo_url'],
  helm_repository: ['repo_url', 'url'],
  hg: ['repo', 'name'],
  maven_artifact: ['repository_url'],
  npm: ['name', 'registry'],
  package: packageArguments,
  pip: ['name', 'requirements', 'extra_args'],
  rpm_key: ['key'],
  subversion: ['repo', 'name', 'repository'],
  unarchive: ['src'],
  yum: packageArguments,
  yum_repository: ['baseurl', 'mirrorlist', 'metalink', 'gpgkey'],
  zypper: packageArguments,
  zypper_repository: ['repo'],
});

/** The hosts to which github.com redirects these paths. A variable may stand for the owner and the repository. */
const githubRedirects = [
  [/.\/releases\/./u, 'release-assets.githubusercontent.com'],
  [/.\/(?:archive|tarball|zipball)\/./u, 'codeload.github.com'],
  [/.\/raw\/./u, 'raw.githubusercontent.com'],
] as const;

interface Download {
  /** An entry of `vm_internet`, for a single host. */
  readonly entry: string;
  readonly at: Location;
}

export function findDownloads(tasks: readonly AnsibleTask[], lines: readonly Line[]): readonly Download[] {
  const variables = plainVariables(lines);
  const downloads: Download[] = [];
  for (const task of tasks) {
    const values = argumentsOf(task, 'apt_key', ['keyserver']).map((server) =>
      server.includes('://') ? server : `hkp://${server}`,
    );
    for (const [module, names] of urlArguments)
      if (!argumentsOf(task, module, ['state']).includes('absent')) values.push(...argumentsOf(task, module, names));
    for (const value of values.flatMap((each) => expandLoop(task, each)))
      for (const entry of entriesIn(expandVariables(value, variables))) downloads.push({ entry, at: task.at });
  }
  return downloads;
}

/** The top-level variables with a value on one line. Null if the files disagree, because precedence is not evaluated. */
function plainVariables(lines: readonly Line[]): ReadonlyMap<string, string | null> {
  const variables = new Map<string, string | null>();
  for (const { text } of lines) {
    const [, name, , quoted, plain] = /^(\w+):\s+(?:(["'])(.*)\2|(\w.*?))\s*(?:\s#.*)?$/u.exec(text) ?? [];
    const value = quoted ?? plain ?? null;
    if (name !== undefined) variables.set(name, variables.has(name) && variables.get(name) !== value ? null : value);
  }
  return variables;
}

function expandVariables(value: string, variables: ReadonlyMap<string, string | null>): string {
  let text = value;
  for (let depth = 0; depth < maxVariableDepth && text.length < maxExpandedLength; depth += 1)
    text = text.replaceAll(/\{\{\s*(\w+)\s*\}\}/gu, (reference, name: string) => variables.get(name) ?? reference);
  return text;
}

function expandLoop({ yaml, entries }: AnsibleTask, value: string): readonly string[] {
  const loop = (entries.get('loop') ?? entries.get('with_items'))?.value;
  const [reference, key] = /\{\{\s*item(?:\.(\w+))?\s*\}\}/u.exec(value) ?? [];
  if (reference === undefined || loop?.kind !== 'list') return [value];
  return loop.items
    .flatMap((item) => scalarsOf(key === undefined ? item : yaml.entries(item).get(key)?.value))
    .map(({ text }) => value.replace(reference, () => text));
}

function entriesIn(value: string): readonly string[] {
  const text = value
    .replaceAll(/\{\{\s*\w*path\s*\}\}/gu, '/')
    .replaceAll(/\{[{%].*?[}%]\}/gsu, '$')
    .replace(/^[\w.$-]+@([^\s:/]+):(?!\/\/)/u, 'ssh://$1/')
    .replaceAll(/,(?=[\w+]+:\/\/)|(?<=^|\s)--proxy[ =]\S+/gu, ' ');
  const entries: string[] = [];
  for (const [, scheme = '', authority = '', path = ''] of text.matchAll(/\b(\w+):\/\/([^\s/?#]+)(\S*)/gu)) {
    const server = authority.replace(/.*@/u, '').replace(/["',]+$/u, '');
    if (!/^[\p{L}\d_-]+\.[\p{L}\d._-]+(?::\d+)?$/u.test(server)) continue;
    const parsed = parseDestination(`${scheme}://${server}`);
    if (!('entry' in parsed)) continue;
    entries.push(parsed.entry);
    if (parsed.entry !== 'github.com') continue;
    for (const [pattern, host] of githubRedirects) if (pattern.test(path)) entries.push(host);
  }
  return entries;
}
