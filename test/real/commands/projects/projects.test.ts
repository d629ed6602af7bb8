import { execFileSync } from 'node:child_process';
import { cpSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { temporaryDirectory } from '../../../fakes/temporary-directory.ts';
import { buildCommand } from '../../../lab/build-command.ts';
import { buildRelease } from '../../../lab/releases/build-release.ts';
import { openLab } from '../../../lab/open-lab.ts';
import { spawnCommand } from '../../../lab/run-command.ts';
import { oneNode, twoNodes } from '../../../lab/two-nodes.ts';

const timeoutMs = 10 * 60_000;

test('two projects with identical manifests are independent', { timeout: 2 * timeoutMs }, async () => {
  const release = buildRelease();
  buildCommand();
  const cache = temporaryDirectory('paddock-projects-');
  cpSync(release.images, join(cache, 'images'), { recursive: true });
  const lab = openLab({ manifest: '', cache });
  onTestFinished(() => lab.close());
  rmSync(lab.manifest);
  const env = { ...lab.env, PADDOCK_HOME: undefined };
  const manifest = (project: string) => join(lab.folder, project, 'paddock.yml');
  const run = (directory: string, args: string[], exit = 0) =>
    lab.output(args, { cwd: join(lab.folder, directory), env, timeoutMs, exit });
  const shell = (project: string, script: string) => run(project, ['exec', 'meta', 'sudo', 'sh', '-c', script]);
  for (const project of ['old', 'web']) {
    mkdirSync(join(lab.folder, project, 'src'), { recursive: true });
    writeFileSync(manifest(project), oneNode);
  }

  // The release creates the default lab and records no project.
  const options = { cwd: join(lab.folder, 'old'), env, timeoutMs };
  expect(await spawnCommand([process.execPath, release.program, 'up'], options).finished).toMatchObject({ exit: 0 });
  writeFileSync(manifest('old'), twoNodes);
  await run('old/src', ['plan', '--exit-code'], 10);
  await run('old/src', ['--home', join(lab.folder, '.paddock'), 'plan', '--exit-code'], 10);
  writeFileSync(manifest('old'), oneNode);

  await run('web', ['up']);
  expect(JSON.parse(await run('web', ['list', '--json']))).toMatchObject({
    labs: [
      { name: 'default', project: join(lab.folder, 'old'), state: 'running', selected: false },
      { name: 'web', project: join(lab.folder, 'web'), state: 'running', selected: true },
    ],
  });

  for (const project of ['old', 'web']) {
    await shell(project, `echo ${project} > /marker`);
    await run(project, ['ssh-config', '--install']);
  }
  const ssh = (host: string) =>
    execFileSync('ssh', ['-F', join(lab.folder, '.ssh', 'config'), host, 'cat /marker'], { encoding: 'utf8' });
  expect(['meta.default', 'meta.web'].map(ssh)).toEqual(['old\n', 'web\n']);
  expect(await run('old', ['ssh', 'meta.web', 'cat', '/marker'])).toBe('web\n');

  // Distinct addresses would reach each other on a shared network.
  const addAddress = (address: string) =>
    `ip addr add ${address}/24 dev $(ip -o addr | awk '/ 10.10.10.10\\// { print $2 }')`;
  await shell('old', addAddress('10.10.10.50'));
  await shell('web', addAddress('10.10.10.51'));
  expect(await shell('web', 'ping -c 1 -W 3 -I 10.10.10.51 10.10.10.50 || true')).toContain('100% packet loss');

  const deleteTwice = async (project: string, survivor: string) => {
    writeFileSync(manifest(project), 'all: [');
    await run(project, ['destroy', '--yes', '--ignore-manifest']);
    rmSync(manifest(project));
    await run(project, ['purge', '--yes']);
    // Without its manifest and its lab, the directory is no project.
    expect(JSON.parse(await run(project, ['purge', '--yes', '--json'], 2)).reason).toBe('lab_not_selected');
    expect(lab.vms()).toHaveLength(1);
    expect(await shell(survivor, 'cat /marker')).toBe(`${survivor}\n`);
  };
  await deleteTwice('web', 'old');
  writeFileSync(manifest('web'), oneNode);
  await run('web/src', ['up']);
  await shell('web', 'echo web > /marker');
  await deleteTwice('old', 'web');
});
