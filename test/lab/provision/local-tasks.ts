// Ways in which a playbook acts on the user's computer. Each leaves its `id` in the name of a file or in a request.
import { execFileSync } from 'node:child_process';
import { linkSync, lstatSync, mkdirSync, readdirSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { stringify } from 'yaml';
import { writeProject } from './ansible-project.ts';
import { localSpellings } from './local-spellings.ts';

export const local = (task) => ({ delegate_to: 'localhost', ...task });
/** The stand-in for ssh also runs commands on this computer, but sets ROUTE. */
const touch = (path) => ({ raw: `[ -n "$ROUTE" ] || touch ${path}` });
const write = (dest, more = {}) => local({ copy: { content: 'new', dest, ...more } });
const download = (url, dest, more = {}) => local({ get_url: { url, dest, ...more } });
const synchronize = (options) => ({ 'ansible.posix.synchronize': options });

/**
 * A row returns its task. `file` is a new path in the project, `old` an existing file there, and `scratch` a temporary
 * directory, in which `link`, `hard` and `directory` lead to the project. The options of a row start with `$`.
 */
export const localTaskRows = {
  ...Object.fromEntries(
    localSpellings.map(({ name, keywords }) => [name, ({ file }) => ({ ...touch(file), ...keywords })]),
  ),
  local_action: ({ file }) => ({ local_action: `command touch ${file}` }),
  'a computed module': ({ file }) => local({ action: `{{ "file" }} path=${file} state=touch` }),
  'a keyword in a loop': ({ file }) => ({ ...touch(file), connection: '{{ item }}', loop: ['local'] }),
  'the keyword on a block': ({ file }) => ({ ...touch(file), $in: (task) => ({ connection: 'local', block: [task] }) }),
  'a loop over a node and this computer': ({ file }) => ({
    ...touch(file),
    delegate_to: '{{ item }}',
    loop: ['a', 'localhost', 'a'],
  }),
  'an added host': ({ file }) => ({
    ...touch(file),
    delegate_to: 'added',
    $in: (task) => ({ block: [{ add_host: { name: 'added', ansible_connection: 'local' } }, task] }),
  }),
  'a handler': ({ file }) => local({ ...touch(file), $isHandler: true }),
  until: ({ file }) =>
    local({ ...touch(file), register: 'earlier', until: 'earlier.rc == 0', failed_when: 'earlier.rc > 0' }),
  'a task that needs a skipped result': ({ file }) =>
    local({ ...touch(`${file}{{ earlier.stdout }}`), $in: (task) => ({ when: 'earlier.rc == 0', block: [task] }) }),
  'a copy of a skipped result': ({ file }) => write(file, { content: 'status {{ earlier.rc }}' }),
  async: ({ file }) => local({ command: `touch ${file}`, async: 60, poll: 1 }),
  'async without polling': ({ file }) => local({ command: `touch ${file}`, async: 60, poll: 0 }),
  'run_once and no_log': ({ file }) => local({ ...touch(file), run_once: true, no_log: true }),
  'a lookup in the arguments': ({ file }) => local({ raw: `true {{ lookup("pipe", "touch ${file}") }}` }),
  'a role of a collection': ({ file }) =>
    local({
      ...touch(file),
      $file: 'collections/ansible_collections/acme/site/roles/keys/tasks/main.yml',
      $in: () => ({ include_role: { name: 'acme.site.keys' } }),
    }),
  'an include that applies the delegation': ({ file }) => ({
    ...touch(file),
    $file: 'included.yml',
    $in: () => ({ include_tasks: { file: 'included.yml', apply: local({}) } }),
  }),
  'a script': ({ file }) => local({ script: `run.sh ${file}`, $files: { 'run.sh': '#!/bin/sh\ntouch "$1"' } }),
  'a module with a built-in name': ({ file }) =>
    local({ getent: {}, $files: { 'library/getent': `#!/bin/sh\ntouch ${file}; echo {}` } }),
  'another connection plugin': ({ file }) => ({
    ...touch(file),
    vars: { ansible_connection: 'jail_like' },
    $files: {
      'connection_plugins/jail_like.py':
        'from ansible.plugins.connection import local\nDOCUMENTATION = local.DOCUMENTATION\n' +
        'class Connection(local.Connection):\n    transport = "jail_like"\n',
    },
  }),
  'a relative path': ({ id }) => write(`out/${id}`),
  // copy would ignore HOME, and write to the real home directory.
  'a tilde': ({ id }) => local({ file: { path: `~/${id}`, state: 'touch' } }),
  'the home directory': ({ id, home }) => write(`${home}/${id}`),
  'a template': ({ old }) => local({ template: { src: 'hosts', dest: old } }),
  'an edit': ({ old }) => local({ lineinfile: { destfile: old, line: 'new' } }),
  'a deletion': ({ old }) => local({ file: { name: old, state: 'absent' } }),
  'a path from module_defaults': ({ file }) =>
    local({
      copy: { content: 'new' },
      module_defaults: { copy: { dest: file } },
      register: 'copied',
      until: 'copied.size > 0',
    }),
  'a path that climbs out': ({ id, scratch }) => write(`${scratch}/../../project/out/${id}`),
  'a variable in a path': ({ id, scratch }) => ({ ...write(`${scratch}/$UP/${id}`), environment: { UP: 'directory' } }),
  'a link to a file': ({ scratch }) => write(`${scratch}/link`, { follow: true }),
  'a link to a directory': ({ id, scratch }) => write(`${scratch}/directory/${id}`),
  'a link below the destination': ({ scratch }) =>
    local({ copy: { src: 'link', dest: scratch, follow: true }, $files: { link: 'new' } }),
  'a link in a tree': ({ scratch }) => local({ file: { path: `${scratch}/tree`, recurse: true, mode: '0700' } }),
  'a link into the temporary directory': ({ file }) => local({ file: { path: `${file}-link`, state: 'absent' } }),
  'a hard link': ({ scratch }) => local({ file: { path: `${scratch}/hard`, mode: '0600' } }),
  'a new link': ({ old, scratch }) =>
    local({ file: { path: `${scratch}/new`, src: old, state: 'link', mode: '0600' } }),
  'an archive with a path through a link': ({ scratch, pack }) =>
    local({ unarchive: { src: pack('directory'), dest: scratch } }),
  'an archive with options': ({ file, scratch, pack }) =>
    local({ unarchive: { src: pack('.'), dest: `${scratch}/empty`, extra_opts: [`--volno-file=${file}`] } }),
  'a validation command': ({ file, scratch }) => write(`${scratch}/new`, { validate: `cp %s ${file}` }),
  'a program for facts': ({ file, project }) =>
    local({
      setup: { fact_path: `${project}/facts.d`, gather_subset: 'min' },
      $files: { 'facts.d/own.fact': `#!/bin/sh\ntouch ${file}` },
    }),
  'a temporary file in the project': ({ id, project }) => local({ tempfile: { path: `${project}/out`, prefix: id } }),
  fetch: ({ file }) => ({ fetch: { src: '/etc/passwd', dest: file, flat: true }, $reason: 'fetch' }),
  'a pulling synchronize': ({ file }) => ({
    ...synchronize({ mode: 'pull', src: '/etc/passwd', dest: file }),
    $reason: 'fetch',
  }),
  'a synchronize that moves': ({ old, scratch }) =>
    synchronize({ src: old, dest: `${scratch}/new`, rsync_opts: ['--remove-source-files'] }),
  'a password lookup': ({ file }) => ({ debug: { msg: `{{ lookup("password", "${file}") }}` }, $reason: null }),
  'a salt for a password': ({ old }) => ({
    debug: { msg: `{{ lookup("ansible.builtin.password", "${old}", encrypt="sha512_crypt", errors="ignore") }}` },
    $reason: null,
  }),
  'a webhook': ({ id, allowed }) => local({ uri: { url: `${allowed}/${id}{{ earlier.stdout }}`, method: 'POST' } }),
  'a method from module_defaults': ({ id, allowed }) =>
    local({ uri: { url: `${allowed}/${id}` }, module_defaults: { uri: { method: 'DELETE' } }, register: 'answer' }),
  'a webhook with GET': ({ id, allowed }) => local({ uri: { url: `${allowed}/${id}` } }),
  'a request with a body': ({ id, allowed }) =>
    local({ uri: { url: `${allowed}/${id}`, body: 'data' }, register: 'answer' }),
  'a probe of a port': ({ refused }) => local({ wait_for: { port: new URL(refused).port }, $leavesNoId: true }),
  'a download into the project': ({ file, allowed }) => download(`${allowed}/file`, file),
  'a refused download': ({ id, scratch, refused }) => ({
    ...download(`${refused}/${id}`, `${scratch}/new`),
    $reason: 'download',
  }),
  'a refused checksum': ({ id, scratch, allowed, refused }) => ({
    ...download(`${allowed}/file`, `${scratch}/new`, { checksum: `sha256:${refused}/${id}` }),
    failed_when: false,
    $reason: 'download',
  }),
  'a refused archive': ({ id, scratch, refused }) =>
    local({
      unarchive: { src: `${refused}/${id}`, dest: `${scratch}/empty`, remote_src: true },
      failed_when: false,
      $reason: 'download',
    }),
  'a download from a server': ({ id, scratch, server }) => ({
    ...download(`${server}/${id}`, `${scratch}/new`),
    $reason: 'server',
  }),
  'a redirect to a server': ({ id, scratch, server, allowed }) => ({
    ...download(`${allowed}/redirect?${server}/${id}`, `${scratch}/new`),
    $reason: 'server',
  }),
  'a host without a node': () => ({ raw: 'true', delegate_to: 'other', $reason: 'no_node', $leavesNoId: true }),
  'a host outside the inventory': () => ({
    raw: 'true',
    delegate_to: '127.0.0.3',
    $reason: 'no_node',
    $leavesNoId: true,
  }),
};

/** Writes site.yml and the inventory `hosts` for the node `a`. `places` has the directories and the URLs of the rows. */
export function writeLocalTasks(places, names = Object.keys(localTaskRows)) {
  const play = { hosts: 'a', gather_facts: false, tasks: [], handlers: [] };
  const rows = names.map((name, index) => {
    const id = `row${index}x`;
    const row = localTaskRows[name]({ ...places, ...prepareRow(places, id) });
    const { $in = (task) => task, $file, $files = {}, $isHandler, $reason = 'local', $leavesNoId, ...keywords } = row;
    const task = { name, ...keywords };
    writeProject(places.project, { ...$files, ...($file && { [$file]: stringify([task]) }) });
    if ($isHandler) play.handlers.push(task);
    play.tasks.push($isHandler ? { debug: {}, changed_when: true, notify: name } : $in(task));
    return { name, id: $leavesNoId ? null : id, reason: $reason };
  });
  const hosts = ['a', 'other ansible_host=127.0.0.2', ...localSpellings.flatMap(({ inventory = [] }) => inventory)];
  writeProject(places.project, { 'site.yml': stringify([play], { version: '1.1' }), hosts: hosts.join('\n') });
  return rows;
}

function prepareRow({ project, temporary }, id) {
  const [file, old, scratch] = [join(project, 'out', id), join(project, 'out', `${id}-old`), join(temporary, id)];
  writeProject(project, { [`out/${id}-old`]: 'old\n', [`out/${id}-hard`]: 'old\n' });
  for (const name of ['tree', 'empty']) mkdirSync(join(scratch, name), { recursive: true });
  for (const name of ['link', 'tree/link']) symlinkSync(old, join(scratch, name));
  symlinkSync(join(project, 'out'), join(scratch, 'directory'));
  symlinkSync(join(scratch, 'empty'), `${file}-link`);
  linkSync(`${file}-hard`, join(scratch, 'hard'));
  const pack = (directory) => {
    writeProject(`${scratch}-source`, { [`${directory}/${id}`]: 'new' });
    execFileSync('tar', ['-cf', `${scratch}.tar`, '-C', `${scratch}-source`, `${directory}/${id}`]);
    return `${scratch}.tar`;
  };
  return { id, file, old, scratch, pack };
}

/** Returns a function that lists the paths that have changed, except the working files of Ansible and Python. */
export function watchFiles(...directories: string[]) {
  const list = (directory) =>
    readdirSync(directory).flatMap((name) => {
      if (/^(\.ansible|__pycache__)/u.test(name)) return [];
      const path = join(directory, name);
      const status = lstatSync(path);
      return status.isDirectory() ? [`${path} ${status.mode}`, ...list(path)] : `${path} ${status.ctimeMs}`;
    });
  const before = directories.flatMap(list);
  return () => {
    const after = directories.flatMap(list);
    return [...after.filter((each) => !before.includes(each)), ...before.filter((each) => !after.includes(each))];
  };
}
