// Times `git status` in the checkout of a mini node, with the manifest of `init dev` and the host's Git. An
// ordinary user runs the commands, because the guest's login user cannot have the IDs of root.
import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseDocument } from 'yaml';
import type { Lab } from '../../test/lab/open-lab.ts';
import { installHostGit, pathWithGit } from '../../test/lab/shares/host-git.ts';
import { commandTimeoutMs, openMiniLab, rootSkipReason, run } from '../labs.ts';
import type { Options } from '../options.ts';
import type { Measurement, Suite } from '../runner.ts';
import type { Subject } from '../subject.ts';
import { targets } from '../targets.mjs';
import { moduleText, sendArchive, timeInGuest, writeFile } from './share-checkout.ts';

const trackedFiles = 2880;
const onDisk = '/var/tmp/project';
const status = 'changes=$(git status --porcelain); [ -z "$changes" ]';

interface Project {
  /** Runs its commands in the checkout. */
  readonly lab: Lab;
  readonly directory: string;
}

export function shareGitSuites({ guestRounds }: Options): Suite[] {
  return [serverSuite("the host's virtiofsd", false, guestRounds), serverSuite('virtiofsd 1.13', true, guestRounds)];
}

function serverSuite(server: string, qemu10: boolean, rounds: number): Suite {
  const common = { groups: ['share', 'share-git'], skipReason: rootSkipReason, rounds };
  const open = (subject: Subject) => openProject(subject, qemu10);
  const openWithGit = async (subject: Subject) => copyToGuest(await subject.once(open));
  const row = (name: string, series: string, baseline: string, target?: { goal: number }) => ({
    name: `${name}, with ${server}`,
    ...{ series, baseline, target },
  });

  const uncached: Measurement = {
    ...common,
    rows: [
      row('git status in a default share', 'default', 'defaultOnDisk'),
      row("The first git status after the host's", 'defaultAfterHost', 'default', targets.gitStatusAfterHost),
    ],
    async open(subject) {
      const project = await subject.once(openWithGit);
      return () => recordStatus(subject, project, 'default');
    },
  };
  const cached: Measurement = {
    ...common,
    rows: [row('git status with cache: true', 'cached', 'cachedOnDisk')],
    async open(subject) {
      const project = await subject.once(openWithGit);
      const path = join(project.directory, 'paddock.yml');
      const manifest = parseDocument(readFileSync(path, 'utf8'));
      manifest.setIn(['all', 'hosts', '10.10.10.10', 'vm_shares', 0, 'cache'], true);
      writeFileSync(path, String(manifest));
      await run(project.lab, ['reload', '--shares', 'dev']);
      return () => recordStatus(subject, project, 'cached');
    },
  };
  return [uncached, cached];
}

/** The repeated run shares the session of the first, so nothing that precedes a command affects it. */
async function recordStatus(subject: Subject, project: Project, series: string): Promise<void> {
  git(project, 'status');
  const [afterHostMs, repeatedMs] = await timeInGuest(project.lab, '.', [status, status]);
  const [, onDiskMs] = await timeInGuest(project.lab, onDisk, [status, status]);
  subject.record(`${series}AfterHost`, afterHostMs);
  subject.record(series, repeatedMs);
  subject.record(`${series}OnDisk`, onDiskMs);
}

async function openProject(subject: Subject, qemu10: boolean): Promise<Project> {
  const host = { ordinaryUser: true, groupId: 1800, qemu10, isolateNetwork: true };
  const opened = await openMiniLab(subject, { ...host, manifest: '' });
  const directory = join(opened.folder, 'project');
  const env = { PATH: pathWithGit(join(opened.folder, 'git')) };
  const project = { lab: opened.with({ cwd: directory, env, timeoutMs: commandTimeoutMs }), directory };
  writeFile(join(directory, 'package.json'), '{ "name": "project" }\n');
  writeFile(join(directory, '.gitignore'), 'node_modules\npaddock.yml\n');
  for (let index = 2; index < trackedFiles; index += 1)
    writeFile(join(directory, 'src', `area-${index % 15}`, `part-${index % 150}`, `${index}.js`), moduleText(index));
  execFileSync('chown', ['-R', `${opened.uid}:${opened.gid}`, directory]);
  git(project, 'init');
  git(project, 'add', '.');
  git(project, '-c', 'user.name=Bench', '-c', 'user.email=bench@example.invalid', 'commit', '-m', 'Start');
  git(project, 'repack', '-ad');
  await run(project.lab, ['init', 'dev', '--image', 'local-mini']);
  await run(project.lab, ['up']);
  return project;
}

/** Gives the guest Git, and a copy of the checkout on its disk. */
async function copyToGuest(project: Project): Promise<Project> {
  await installHostGit(project.lab, 'dev');
  await project.lab.guest('dev', `mkdir -p ${onDisk}; chown "$SUDO_UID:$SUDO_GID" ${onDisk}`, { sudo: true });
  await sendArchive(project.lab, project.directory, `tar -xC ${onDisk}; sync`);
  return project;
}

/** Ignores the configuration of the user, which could start a file monitor or sign the commit. */
function git({ lab: { uid, gid }, directory }: Project, ...args: string[]): void {
  const env = { PATH: '/usr/bin:/bin', GIT_CONFIG_NOSYSTEM: '1' };
  execFileSync('git', args, { cwd: directory, env, uid, gid, stdio: ['ignore', 'ignore', 'pipe'] });
}
