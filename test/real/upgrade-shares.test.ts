/** @module-tag root */
import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { buildRelease } from '../lab/releases/build-release.ts';
import { openLabWithoutNamespaces } from '../lab/hosts/denied-namespaces.ts';
import type { Lab } from '../lab/open-lab.ts';
import { oneNode } from '../lab/two-nodes.ts';

const manifest = oneNode.replace('meta', 'meta, vm_shares: [{ host: project, guest: /vagrant, readonly: false }]');
const timeout = 30 * 60_000;

/** `released` runs Paddock 0.4 from a copy, because the user may be unable to read the checkout. */
async function openLabs() {
  const release = dirname(dirname(buildRelease('0.4.0').program));
  const lab = await openLabWithoutNamespaces(['project', 'release']);
  onTestFinished(() => lab.close());
  execFileSync('cp', ['-r', 'dist', 'qemu', 'package.json', join(lab.folder, 'release')], { cwd: release });
  execFileSync('chown', ['-R', String(lab.uid), join(lab.folder, 'release')]);
  const released = (host: Lab) => host.with({ script: join(lab.folder, 'release', 'dist', 'paddock.cjs') });
  return { lab, released };
}

test('memory that 0.4 saved with a sandboxed share loads with and without a sandbox', { timeout }, async () => {
  const { lab, released } = await openLabs();
  const allowed = lab.with({ asRoot: false, under: [] });
  writeFileSync(lab.manifest, manifest);
  await released(allowed).check('up');
  await released(allowed).guest('meta', 'echo saved >/tmp/mark');
  await released(allowed).check('snapshot save first');
  await released(allowed).check('suspend');
  const useShare = 'grep . /tmp/mark >>/vagrant/marks; grep -c saved /vagrant/marks';
  await allowed.check('resume');
  expect(await allowed.guest('meta', useShare)).toBe('1');
  await allowed.check('stop --force');
  await lab.check('snapshot restore first --yes');
  expect(await lab.guest('meta', useShare)).toBe('2');
});
