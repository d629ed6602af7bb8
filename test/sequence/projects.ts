// Project directories that share one user's labs, for the tests of lab selection.
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, readdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { expect } from 'vitest';
import { runInProcess } from '../unit/cli/run-in-process.ts';
import { type Rig, World } from './world.ts';

export const persistentDisk = { path: '/data', size: '64MiB', persistent: true };

/** Manifests with different titles describe the same node. */
export function manifest(title: string, variables = {}): string {
  const node = { nodename: 'a', vm_image: 'local-base', vm_cpu: 1, vm_mem: '256MiB', vm_disk: '1GiB', vm_disks: [] };
  return `# ${title}\n${JSON.stringify({ all: { hosts: { '10.10.10.10': { ...node, ...variables } } } })}\n`;
}

export const workdirShare = (host = '.') => ({ vm_shares: [{ host, guest: '/src', readonly: false, workdir: true }] });

/** File times advance in ticks of up to 10 ms. */
const nextTick = () => setTimeout(12);

export async function openProjects(rig: Rig) {
  const world = new World(rig);
  await world.paddock(null, `image import ${rig.baseImage} --name base --boot bios`);
  const at = (path) => join(world.paths.project, path);
  const list = (path) => (existsSync(path) ? readdirSync(path) : []);
  const registry = join(world.paths.home, '.paddock-labs');
  const projects = {
    at,
    registry,
    env: world.env,
    close: () => world.remove(),
    remove: (path) => rmSync(at(path), { recursive: true }),
    async write(path, text) {
      await nextTick();
      mkdirSync(join(dirname(at(path)), 'src'), { recursive: true });
      writeFileSync(at(path), text);
    },
    async move(from, to) {
      await nextTick();
      mkdirSync(dirname(at(to)), { recursive: true });
      renameSync(at(from), at(to));
    },
    async run(directory, line, env = {}) {
      const argv = [...line.replace(/^paddock /u, '').split(' '), '--json'];
      const { exit, stdout, stderr } = await world.run(argv, { cwd: directory === null ? null : at(directory), env });
      return { ...JSON.parse(stdout), exit, stderr };
    },
    async check(directory, line, env = {}) {
      const result = await projects.run(directory, line, env);
      expect(result.exit, `${line}: ${result.message}`).toBe(0);
      return result;
    },
    /** The command must fail for this reason, and leave every instance and data disk. */
    async expectRefusal(directory, line, reason) {
      const before = projects.data();
      const result = await projects.run(directory, line);
      expect([result.reason, projects.data()], `${directory}: ${line}: ${result.message}`).toEqual([reason, before]);
      return result;
    },
    /** `answer` is a text, or a function that returns one. */
    async onTerminal(directory, line, answer, variables = {}) {
      const env = { ...projects.env, TERM: 'dumb', ...variables };
      const options = { cwd: at(directory), env, answer: typeof answer === 'string' ? () => answer : answer };
      const result = await runInProcess(line.split(' '), env.HOME, options);
      await rig.io.drain();
      return result;
    },
    git(directory, ...args) {
      const author = ['-c', 'user.name=t', '-c', 'user.email=t@example.org'];
      execFileSync('git', ['-C', at(directory), ...author, ...args], { stdio: 'pipe' });
    },
    /** Each repository has another first commit. */
    async repository(directory, text = null) {
      await projects.write(`${directory}/src/NAME`, `${directory} ${performance.now()}`);
      if (text !== null) await projects.write(`${directory}/paddock.yml`, text);
      for (const args of [['init'], ['add', '.'], ['commit', '-m', directory]]) projects.git(directory, ...args);
    },
    /** The names of the instances and the data disks of each lab that has any. */
    data() {
      const labs = new Set(['default', ...list(registry).map((name) => name.replace('.json', ''))]);
      const filesOf = (lab) => ['nodes', 'disks'].flatMap((name) => list(join(world.labDirectory(lab), name)));
      return Object.fromEntries([...labs].map((lab) => [lab, filesOf(lab)]).filter(([, files]) => files.length > 0));
    },
  };
  return projects;
}
