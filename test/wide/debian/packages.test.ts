// vm_packages with real apt, which reaches its repository only through vm_proxy.
/** @module-tag root */
import { execFileSync } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { debianManifest, openDebianLab } from '../../lab/images/debian-template.ts';
import { startRepositoryProxy } from '../../lab/packages/package-proxy.ts';
import { until } from '../../lab/until.ts';

const timeout = 60 * 60_000;
const vm_provision = [{ name: 'mine', run: 'dpkg -s demo++ && echo run >>~/mine', rerun: 'changed' }];
const useRepository = `echo 'deb [trusted=yes] http://packages.test/ ./' >/etc/apt/sources.list
rm -f /etc/apt/sources.list.d/*`;
const gate = (script: string) => ({ [script]: `[ -e /run/${script} ] || { echo "in ${script}"; sleep 3000; }` });
const packages: Record<string, { fields?: string; scripts?: object }> = {
  'demo++': { fields: 'Depends: demo-base\nRecommends: demo-extra\n' },
  'demo-base': {},
  'demo-extra': {},
  'demo-provider': { fields: 'Provides: demo-virtual\n' },
  'demo-rival': { fields: 'Conflicts: demo++\n' },
  'demo-slow': { fields: 'Depends: demo-extra\n', scripts: { ...gate('preinst'), ...gate('postinst') } },
};

function buildRepository(directory: string): string {
  let index = '';
  for (const [name, { fields = '', scripts = {} }] of Object.entries(packages)) {
    const control = `Package: ${name}\nVersion: 1\nArchitecture: all\nMaintainer: test\n${fields}Description: test\n`;
    mkdirSync(join(directory, name, 'DEBIAN'), { recursive: true, mode: 0o755 });
    for (const [file, text] of Object.entries(scripts))
      writeFileSync(join(directory, name, 'DEBIAN', file), `#!/bin/sh\n${text}\n`, { mode: 0o755 });
    writeFileSync(join(directory, name, 'DEBIAN/control'), control);
    const describe =
      'dpkg-deb -b "$0" >/dev/null && stat -c "Size: %s" "$0.deb" && echo SHA256: $(sha256sum <"$0.deb" | head -c 64)';
    index += `${control}Filename: ./${name}.deb\n${execFileSync('sh', ['-c', describe, name], { cwd: directory })}\n`;
  }
  writeFileSync(join(directory, 'Packages'), index);
  return directory;
}

/** Holds a lock as apt does, until /run/release exists. */
const holdLock = (path: string) => `rm -f /run/held /run/release
setsid python3 -c 'import fcntl, os, time
lock = open("${path}", "w")
fcntl.lockf(lock, fcntl.LOCK_EX)
open("/run/held", "w")
while not os.path.exists("/run/release"): time.sleep(0.5)' </dev/null >/dev/null 2>&1 &
until [ -e /run/held ]; do sleep 1; done`;

test('apt installs the declared packages, whatever comes in between', { timeout }, async () => {
  const lab = await openDebianLab();
  onTestFinished(() => lab.close());
  const proxy = await startRepositoryProxy(lab, buildRepository(join(lab.folder, 'repository')));
  onTestFinished(proxy.close);
  const declare = (...names: string[]) =>
    writeFileSync(lab.manifest, debianManifest({ vm_packages: names, vm_proxy: proxy.url, vm_provision }));
  const asRoot = (script: string) => lab.guest('meta', script, { sudo: true, trim: true });
  const installed = () => asRoot("dpkg --audit; dpkg -l 'demo*' | awk '/^ii/ { print $2 }' | LC_ALL=C sort | xargs");
  const upUntil = async (text: string) => {
    const up = lab.start('up');
    await until(text, () => up.stderr().includes(text) || up.child.exitCode !== null, timeout);
    expect(up.stderr()).toContain(text);
    return up;
  };

  await asRoot(useRepository);
  declare('demo++');
  await lab.check('up');
  expect(await installed()).toBe('demo++ demo-base');

  // apt would take the first for a regular expression, and the second for a request to install demo-extra.
  declare('demo++', 'demo.extra', 'demo-extra+');
  const refused = await lab.check('up --json', { exit: 1 });
  expect(JSON.parse(refused.stdout).reason).toBe('package_unknown');
  for (const name of ['demo.extra', 'demo-extra+']) expect(refused.stdout).toContain(`no package ${name} `);
  expect(await installed()).toBe('demo++ demo-base');

  const names = ['demo++'];
  for (const [lock, name] of [
    ['/var/lib/apt/lists/lock', 'demo-virtual'],
    ['/var/lib/dpkg/lock-frontend', 'demo-base'],
  ]) {
    await asRoot(holdLock(lock));
    names.push(name);
    declare(...names);
    const up = await upUntil('waiting for the package manager');
    await asRoot('touch /run/release');
    expect(await up.finished).toMatchObject({ exit: 0 });
  }

  declare('demo++', 'demo-slow');
  for (const script of ['preinst', 'postinst']) {
    const up = await upUntil(`in ${script}`);
    up.child.kill('SIGINT');
    expect(await up.finished).toMatchObject({ exit: 130 });
    expect(await asRoot(`touch /run/${script}; dpkg --audit`)).toContain('demo-slow');
  }
  await lab.check('up');
  expect(await installed()).toBe('demo++ demo-base demo-extra demo-provider demo-slow');
  await lab.check('plan --exit-code');

  declare('demo++', 'demo-rival');
  expect(await lab.json('up', { exit: 1 })).toMatchObject({ reason: 'step_failed' });
  expect(await installed()).toBe('demo++ demo-base demo-extra demo-provider demo-slow');
  expect(await lab.guest('meta', 'cat ~/mine')).toBe('run\n');
});
