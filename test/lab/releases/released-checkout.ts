// A project with the manifest of a release's own `init dev`, and the checks of its nodes after an upgrade. Needs root.
import { execFileSync } from 'node:child_process';
import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { parse, stringify } from 'yaml';
import type { Version } from '../../compat/releases.ts';
import { temporaryDirectory } from '../../fakes/temporary-directory.ts';
import { installHostGit, pathWithGit } from '../shares/host-git.ts';
import { expectBothStaged, openGuestShell, openHostShell } from '../shares/open-shells.ts';
import { servicePids } from '../processes/lab-service.ts';
import { openUpgradeLab } from './upgrade-lab.ts';

export const checkoutNodes = ['dev', 'suspended'];

/** Counts its requests in memory. It reads the share by a relative path, by its first path, and by its present path. */
const counter = `n=0; while read -r _ <$0.ask; do n=$((n + 1)); echo $n >node_modules/count
  echo $n $(for base in . "$PWD" "$(env pwd -P)"; do grep -h . "$base/message" "$base/node_modules/mark"; done) >$0.answer
done`;
const startCounter = (name: string) => `mkfifo /tmp/${name}.ask /tmp/${name}.answer
  setsid sh -c '${counter}' /tmp/${name} </dev/null >/dev/null 2>&1 &`;
const startCounters = `${startCounter('host-path')}\ncd /src; ${startCounter('src')}`;
const askCounters = 'for name in host-path src; do echo >/tmp/$name.ask; grep . /tmp/$name.answer; done';

/**
 * The release leaves a running node and a suspended node, whose counters have answered twice, with the mark `latest`.
 * In the snapshot `warm`, they have answered once, and the mark is `saved`. The snapshot `cold` has only those disks.
 */
export async function openReleasedCheckout(version: Version, projectFiles = ['package.json']) {
  const upgrade = openUpgradeLab(version, '', {
    ordinaryUser: true,
    groupId: 1800,
    qemu10: true,
    isolateNetwork: true,
    env: { PADDOCK_HOME: undefined, PATH: pathWithGit(temporaryDirectory('paddock-git-')) },
    directory: 'shop',
  });
  const { lab, released, current } = upgrade;
  const project = join(lab.folder, 'shop');
  rmSync(lab.manifest);
  execFileSync('install', ['-d', '-o', String(lab.uid), '-g', String(lab.gid), project]);
  const host = openHostShell(lab, project);
  await host.check(`git init -q; touch ${projectFiles.join(' ')}; echo {} >package.json; echo first >message
    printf '%s\\n' node_modules target .trees >.gitignore; git add .; git commit -qm first`);
  await released('init', 'dev', '--image', 'local-mini');
  const manifest = join(project, 'paddock.yml');
  const generated = readFileSync(manifest, 'utf8');
  writeFileSync(manifest, withStepAndSecondNode(generated));
  await released('up');

  const inGuests = (run, script: string, names = checkoutNodes): Promise<string[]> =>
    Promise.all(names.map((name) => run('exec', name, '--', 'sh', '-ec', script)));
  const expectInGuests = async (script: string, output: string, { run = current, names = checkoutNodes } = {}) =>
    expect(await inGuests(run, script, names)).toEqual(names.map(() => output));
  const expectCounters = (count: number, message: string, mark: string, where = {}) =>
    expectInGuests(askCounters, `${count}${` ${message} ${mark}`.repeat(3)}\n`.repeat(2), where);
  for (const name of checkoutNodes)
    await installHostGit(lab.with({ script: join(lab.folder, '.release/dist/paddock.cjs') }), name);
  await inGuests(released, `echo saved >node_modules/mark; sync; ${startCounters}`);
  await expectCounters(1, 'first', 'saved', { run: released });
  await released('snapshot', 'save', 'warm');
  await released('snapshot', 'save', 'cold', '--disk-only');
  await inGuests(released, 'echo latest >node_modules/mark');
  await expectCounters(2, 'first', 'latest', { run: released });
  await released('suspend', 'suspended');
  await expect.poll(() => servicePids(lab, '--paddock-watcher')).not.toEqual([]);

  /** The step has run once, and both paths have the node's own `node_modules`, of which the host has nothing. */
  const expectMarks = async (word: string) => {
    const script = 'pwd; grep -h . ~/ran node_modules/mark /src/node_modules/mark';
    await expectInGuests(script, `${project}\nran\n${word}\n${word}\n`);
    expect(readdirSync(join(project, 'node_modules'))).toEqual([]);
  };
  /** `/src` leads to the host's path, so the host can use every worktree that the node is able to create. */
  const expectOnePath = async (node: string) => {
    const guest = openGuestShell(lab, node);
    expect(await guest.check('cd /src; pwd -P'), node).toBe(`${project}\n`);
    const beside = await guest.run('git worktree add --detach ../beside');
    expect(beside, node).toMatchObject({ status: 128, output: expect.stringContaining('Permission denied') });
    await guest.check('cd /src; git worktree add --detach .trees/fix; cd .trees/fix; touch new; git add new');
    expect(await host.check('git worktree prune -v; git -C .trees/fix status --short'), node).toBe('A  new\n');
    await guest.check('git worktree remove -f .trees/fix');
  };
  const expectExactGit = (node: string) => expectBothStaged(host, openGuestShell(lab, node));
  return { ...upgrade, generated, host, expectCounters, expectMarks, expectOnePath, expectExactGit };
}

function withStepAndSecondNode(generated: string): string {
  const { all } = parse(generated);
  const step = { name: 'once', rerun: 'changed', run: 'echo ran >>~/ran' };
  all.vars.vm_provision = [...(all.vars.vm_provision ?? []), step];
  all.hosts['10.10.10.11'] = { ...structuredClone(all.hosts['10.10.10.10']), nodename: 'suspended' };
  return stringify({ all });
}
