import { execFileSync } from 'node:child_process';
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { parse } from 'yaml';
import { convertVagrantfile } from '../../../src/lab/convert.ts';
import { temporaryDirectory } from '../../fakes/temporary-directory.ts';

/** A project directory with these files, and a home directory beside it. With a .gitignore, Git tracks the others. */
export function writeProject(files) {
  const folder = temporaryDirectory('paddock-vagrant-');
  const [root, home] = [join(folder, 'project'), join(folder, 'user')];
  for (const directory of [root, home]) mkdirSync(directory);
  for (const [name, text] of Object.entries(files)) {
    const path = name.startsWith('~/') ? join(home, name.slice(2)) : join(root, name);
    mkdirSync(dirname(path), { recursive: true });
    if (typeof text === 'string') writeFileSync(path, text);
    else symlinkSync(text.link, path);
  }
  if ('.gitignore' in files) execFileSync('sh', ['-c', 'git init -q && git add -A'], { cwd: root });
  return { root, home };
}

/** The body starts on line 3. */
export function vagrantfile(body: string, box = 'debian/bookworm64'): string {
  return `Vagrant.configure("2") do |config|\n  config.vm.box = "${box}"\n${body}\nend\n`;
}

/** Runs the recorder under the real Ruby. */
export async function evaluate(files, { untracked = {}, ...options } = {}) {
  const { root, home } = writeProject(files);
  for (const [name, text] of Object.entries(untracked)) writeFileSync(join(root, name), text);
  const result = await convertVagrantfile(
    { env: { PATH: process.env.PATH, HOME: home, TOKEN: 'from-the-shell' }, signal: new AbortController().signal },
    {
      vagrantfile: join(root, 'Vagrantfile'),
      manifest: join(root, 'paddock.yml'),
      provider: null,
      env: {},
      overrides: { images: new Map(), cpus: null, memoryBytes: null, network: null },
      ...options,
    },
  );
  return { result, root, home };
}

export async function convert(body: string, files = {}, options = {}) {
  const { result, ...project } = await evaluate({ Vagrantfile: vagrantfile(body), ...files }, options);
  return { ...project, ...readConversion(result) };
}

/** `differences` has the setting and the line of each finding that changes behavior. */
export function readConversion(result) {
  if (!result.ok) throw new Error(JSON.stringify(result.failures));
  const { all } = parse(result.value.text, {
    version: '1.1',
    customTags: [{ tag: '!unsafe', resolve: (text) => text }],
  });
  const ofLevel = (wanted: string) =>
    result.value.findings.filter(({ level }) => level === wanted).map(({ setting, at }) => `${setting}:${at.line}`);
  return {
    ...result.value,
    ...all,
    steps: (all.vars.vm_provision ?? []).flatMap(withoutBlock),
    differences: ofLevel('behavior'),
    notes: ofLevel('note'),
  };
}

/** The steps of a block, each with the options that it would have outside. */
function withoutBlock(block) {
  const { steps, sudo, login, env, ...entry } = block;
  if (steps === undefined) return block;
  return steps.map((step) => {
    const isCommand = 'run' in step || 'script' in step;
    const { sudo: isRoot, login: isLogin, ...own } = { ...entry, sudo, ...(isCommand && { login }), ...step };
    return {
      ...own,
      ...(env && !('copy' in step) && { env: { ...env, ...step.env } }),
      ...(isRoot && { ['playbook' in step ? 'become' : 'sudo']: true }),
      ...(isRoot === false && 'copy' in step && { sudo: false }),
      ...(isLogin && { login: true }),
    };
  });
}
