// `paddock changes` and the reports of failed units, in one Debian guest.
/** @module-tag root */
import { readdirSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { writeProject } from '../../lab/provision/ansible-project.ts';
import { changeLines } from '../../lab/guest/changes.ts';
import { checkout } from '../../lab/checkout.ts';
import { rootShell } from '../../lab/commands.ts';
import { debianManifest, openDebianLab } from '../../lab/images/debian-template.ts';
import { downloadPackages } from '../../lab/packages/package-proxy.ts';
import { seedFunctions, seedPreparation, seeds } from '../../lab/guest/seeded-changes.ts';

vi.setConfig({ testTimeout: 30 * 60_000, hookTimeout: 30 * 60_000 });

let lab;
const asRoot = (script) => lab.guest('meta', script, rootShell);
const lines = async () => changeLines((await lab.json('changes')).nodes[0]);

beforeAll(async () => {
  lab = await openDebianLab();
});
afterAll(() => lab.close());

async function install(name, action = 'dpkg --force-unsafe-io -i /tmp/*.deb') {
  const repository = downloadPackages([name]);
  const present = (await asRoot("dpkg-query -W -f '${Package} '")).split(' ');
  const files = readdirSync(repository).filter(
    (file) => file.endsWith('.deb') && !present.includes(file.split('_')[0]),
  );
  await lab.check(['cp', ...files.map((file) => join(repository, file)), 'meta:/tmp']);
  await asRoot(`${action}; rm /tmp/*.deb`);
}

test('installing nginx takes at most 15 lines', async () => {
  await lab.check('changes --save plain');
  await install('nginx');
  const report = await lab.output('changes', { trim: true });
  expect(report).toMatch(/\+ nginx \d.*\+ nginx\.service, running.*\+ tcp \*:80/su);
  expect(report.split('\n').length).toBeLessThanOrEqual(15);
});

test('each seeded change appears, and nothing else', async () => {
  await install('nftables');
  await asRoot(seedFunctions + seedPreparation);
  await lab.check('changes --save prepared');
  await asRoot(`${seedFunctions}${seeds.map(([command]) => command).join('\n')}\nsleep 9`);
  const found = await lines();
  const expected = seeds.flatMap(([, ...each]) => each);
  const matches = (line, wanted) => (typeof wanted === 'string' ? line === wanted : wanted.test(line));
  expect({
    missing: expected.filter((wanted) => !found.some((line) => matches(line, wanted))),
    unexpected: found.filter((line) => !expected.some((wanted) => matches(line, wanted))),
  }).toEqual({ missing: [], unexpected: [] });
  expect(await lab.output('changes --all --patch --json')).not.toContain('SECRETHASH');
});

test('the library returns the JSON of the command', async () => {
  const library = await createRequire(import.meta.url)(checkout).openLab({ cwd: lab.folder, env: lab.env });
  const report = await library.changes({ since: 'plain', until: 'prepared', patch: true, ignore: ['/data'] });
  await library.dispose();
  expect(report).toEqual(await lab.json('changes --since plain --until prepared --patch --ignore /data'));
});

test('Ansible, steps, scripts and status name the failed units, and keep their exit status', async () => {
  const failedUnits = [
    { unit: 'dead.service', state: 'failed' },
    { unit: 'loop.service', state: 'restarting' },
    { unit: 'typo.service', state: 'failed' },
  ];
  writeProject(lab.folder, {
    'paddock.yml': debianManifest({ vm_provision: [{ name: 'step', run: 'true' }] }),
    script: 'true',
  });
  expect(await lab.json('ansible all -m debug')).toMatchObject({ failedUnits });
  expect(await lab.json('provision')).toMatchObject({ provisioning: { failedUnits } });
  expect(await lab.json('provision --script script')).toMatchObject({ failedUnits });
  expect(await lab.json('status --check --exit-code')).toMatchObject({ nodes: [{ failedUnits }] });
  const [command] = /exec meta -- .*/u.exec((await lab.check('ansible all -m debug')).stderr);
  expect(await lab.output(command)).toContain('dead.service: Failed');
  await asRoot('systemctl stop loop; systemctl disable typo; systemctl reset-failed');
  expect(await lab.json('ansible all -m debug')).not.toHaveProperty('failedUnits');
});

test('the packages of a real rpm database fold their unmodified files', async () => {
  const spec = `Name: %n\nVersion: %v\nRelease: 1\nSummary: none\nLicense: none\nBuildArch: noarch\n%description
%install\nmkdir -p %buildroot/opt/%n; cd %buildroot/opt/%n; for f in a b 'c d'; do echo %v >"$f"; done; ln -s a link
%files\n%defattr(440,root,root,755)\n/opt/%n`;
  const add = (
    name,
    version,
  ) => `rpmbuild -bb -D 'n ${name}' -D 'v ${version}' -D '_topdir /tmp/rpm' -D '__os_install_post :' /tmp/spec
    rpm -U --nodeps /tmp/rpm/RPMS/noarch/${name}-${version}-1.noarch.rpm`;
  await install(
    'rpm',
    'for f in /tmp/*.deb; do dpkg-deb --fsys-tarfile $f | tar -x --keep-directory-symlink -C /; done',
  );
  await lab.guest('meta', 'cat >/tmp/spec', { stdin: spec });
  await asRoot(
    `echo '%_dbpath /var/lib/rpm' >/root/.rpmmacros; rm /var/lib/dpkg/status\n${add('old', 1)}\n${add('kept', 1)}`,
  );
  await lab.check('changes --save rpm');
  await asRoot(`rpm -e old\n${add('kept', 2)}\n${add('fresh', 1)}\necho 2 >/opt/fresh/a; chmod 644 /opt/fresh/b`);
  expect(await lines()).toEqual([
    'packages added fresh: 1-1.noarch',
    'packages modified kept: 1-1.noarch → 2-1.noarch',
    'packages removed old: 1-1.noarch',
    'files added /opt/fresh/a: mode 0440, differs from package fresh',
    'files added /opt/fresh/b',
  ]);
});
