// Signals, terminals and session defaults in a guest with OpenSSH, sudo, Git and terminfo.
/** @module-tag root */
import { writeFileSync } from 'node:fs';
import { afterAll, beforeAll } from 'vitest';
import { debianManifest, openDebianLab } from '../../lab/images/debian-template.ts';
import { setLoginShell } from '../../lab/jobs/compare.ts';
import { checkDefaults, checkGuarantees } from '../../lab/jobs/guarantees.ts';
import type { Lab } from '../../lab/open-lab.ts';
import { startPackageProxy } from '../../lab/packages/package-proxy.ts';

let lab: Lab;

beforeAll(async () => {
  lab = await openDebianLab();
  await installGit();
  await setLoginShell(lab, true);
}, 30 * 60_000);
afterAll(() => lab.close());

checkGuarantees(() => lab, true);
checkDefaults(() => lab);

async function installGit() {
  const proxy = await startPackageProxy(lab, ['git']);
  const { port } = new URL(proxy.url);
  writeFileSync(lab.manifest, debianManifest({ vm_host_ports: [port] }));
  await lab.check('up');
  const options = [
    `Acquire::http::Proxy=http://10.0.2.2:${port}`,
    ...['Dir::Etc::SourceList=test.list', 'Dir::Etc::SourceParts=/dev/null', 'Dpkg::Options::=--force-unsafe-io'],
  ];
  const apt = `DEBIAN_FRONTEND=noninteractive apt-get -qq ${options.map((option) => `-o ${option}`).join(' ')}`;
  const script = `echo 'deb [trusted=yes] http://packages.test/ ./' >/etc/apt/test.list
      echo 'man-db man-db/auto-update boolean false' | debconf-set-selections
      ${apt} update; ${apt} install --no-install-recommends git`;
  await lab.guest('meta', script, { sudo: true, errexit: true }).finally(proxy.close);
}
