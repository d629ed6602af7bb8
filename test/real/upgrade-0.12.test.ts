/** @module-tag root */
import { execFileSync } from 'node:child_process';
import { mkdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { parse, stringify } from 'yaml';
import { temporaryDirectory } from '../fakes/temporary-directory.ts';
import { checkout } from '../lab/checkout.ts';
import { buildRelease } from '../lab/releases/build-release.ts';
import { openUpgradeLab, withoutBootId } from '../lab/releases/upgrade-lab.ts';
import { installHostGit } from '../lab/shares/host-git.ts';

const timeout = 30 * 60_000;

/** Identifies the boot, the runs of the step and the files of the checkout. */
const marks = 'cat /proc/sys/kernel/random/boot_id ~/ran; git log --format=%s; git status --porcelain; cat message';

/** The release leaves the running labs `shop` and `try`, and the stopped lab `task`, which has a commit and an edit. */
async function openReleasedLabs() {
  const bin = temporaryDirectory('paddock-git-');
  symlinkSync(join(checkout, 'dist', 'git-remote-paddock.cjs'), join(bin, 'git-remote-paddock'));
  const env = { PADDOCK_HOME: undefined, PATH: `${bin}:${process.env['PATH']}` };
  const upgrade = openUpgradeLab('0.12.0', '', { env, directory: 'shop' });
  const { lab, released } = upgrade;
  const project = join(lab.folder, 'shop');
  rmSync(lab.manifest);
  mkdirSync(project);
  writeFileSync(join(lab.folder, '.gitconfig'), '[user]\nname = Tester\nemail = tester@example.com\n');
  const sh = (script: string) =>
    execFileSync('sh', ['-ec', script], { cwd: project, env: { ...lab.env, ...env }, encoding: 'utf8', stdio: 'pipe' });
  sh('git init -q -b main; echo first >message');
  await released('init', 'dev', '--private', '--image', 'local-mini');
  const manifest = parse(readFileSync(join(project, 'paddock.yml'), 'utf8'));
  manifest.all.vars.vm_provision = [{ name: 'once', run: 'echo ran >>~/ran', sudo: false }];
  writeFileSync(join(project, 'paddock.yml'), stringify(manifest));
  sh('git add .; git commit -qm first');
  await released('up');
  await installHostGit(lab.with({ script: buildRelease('0.12.0').program }), 'dev');

  const inGuest = (run, name: string, script: string) => run('exec', `dev.${name}`, '--', 'sh', '-ec', script);
  await released('clone', 'task');
  await inGuest(released, 'task', 'echo task >message; git commit -qam task; echo edit >notes');
  await released('stop', '--lab', 'task');
  await released('clone', 'try');
  await inGuest(released, 'try', 'echo try >message; git commit -qam try');
  return { ...upgrade, sh, inGuest };
}

test('private nodes of 0.12 keep their work, which stays protected', { timeout }, async () => {
  const { lab, released, current, sh, inGuest, expectCleanStop } = await openReleasedLabs();
  const nodeOf = async (name: string) => (await lab.json(`status --lab ${name}`)).nodes[0];
  const expectCleanUp = async (name: string) => {
    expect(await lab.json(`plan --lab ${name}`)).toMatchObject({
      envelope: { drift: [] },
      nodes: [{ outcome: 'unchanged', changes: [], obstacles: [] }],
      steps: [{ name: 'once', nodes: [{ status: 'done' }] }],
    });
    expect(await lab.json(`up --lab ${name}`)).toMatchObject({ nodes: [{ name: 'dev', ready: true }] });
    await lab.check(`status --check --lab ${name}`);
  };
  const expectRefusedPurge = async (name: string) => {
    const { exit, json } = await lab.runJson(`purge --yes --lab ${name}`);
    expect([exit, json.reason], name).toEqual([4, 'work_not_fetched']);
  };
  const fetchAndPurge = async (name: string) => {
    sh((await nodeOf(name)).checkouts[0].fetchCommand);
    expect((await nodeOf(name)).checkouts, name).toMatchObject([{ unfetched: [] }]);
    await lab.check(`purge --yes --lab ${name}`);
  };

  const before = { shop: await inGuest(released, 'shop', marks), try: await inGuest(released, 'try', marks) };
  expect(before.try).toMatch(/^.{36}\nran\ntry\nfirst\ntry\n$/u);
  await expectCleanStop('dev', '--lab', 'shop');
  await current('start', '--lab', 'shop');
  await expectCleanUp('shop');
  expect(withoutBootId([await inGuest(current, 'shop', marks)])).toEqual(withoutBootId([before.shop]));
  // The release's service is only of another build, so `up` replaces it below the running VM.
  await expectCleanUp('try');
  expect(await inGuest(current, 'try', marks)).toBe(before.try);
  expect((await nodeOf('shop')).checkouts).toMatchObject([{ unfetched: [] }]);
  expect((await nodeOf('try')).checkouts).toMatchObject([{ unfetched: [{ ref: 'heads/main' }] }]);
  await expectRefusedPurge('try');
  await fetchAndPurge('try');

  // Only the release's record knows the work of this node.
  const [stopped] = (await nodeOf('task')).checkouts;
  expect(stopped.unfetched.map(({ ref }) => ref).sort()).toEqual(['heads/main', 'uncommitted']);
  await expectRefusedPurge('task');
  await expectCleanUp('task');
  expect(await inGuest(current, 'task', marks)).toMatch(/^.{36}\nran\ntask\nfirst\n\?\? notes\ntask\n$/u);
  await expectRefusedPurge('task');
  sh(stopped.fetchCommand);
  await lab.check('purge --yes --lab task');
  expect(sh('git log --all --format=%s').split('\n')).toEqual(expect.arrayContaining(['task', 'try']));
  expect(sh('git show $(git for-each-ref --format="%(refname)" | grep "task.*/uncommitted$"):notes')).toBe('edit\n');

  await lab.check('purge --yes');
});
