import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { rootShell } from '../../../lab/commands.ts';
import { openLab } from '../../../lab/open-lab.ts';

const manifest = ({ step = 'init', run = 'echo empty >/data/db' } = {}) => `all:
  vars:
    { vm_image: local-mini, vm_cpu: 1, vm_mem: 256, vm_disk: 1, vm_protect: true,
      vm_provision: [{ name: ${step}, sudo: true, run: "${run}" }] }
  hosts:
    10.10.10.10: { nodename: db, vm_disks: [{ path: /data, size: 64M, fs: ext4, persistent: true }] }
`;
const copiedKeyWarning = 'may contain the control key of the lab that built them';

test('an adopted clone keeps its protection and repeats no step', async () => {
  const lab = openLab({ manifest: manifest() });
  onTestFinished(() => lab.close());
  const source = lab.with(rootShell);
  const copy = source.named('copy');
  const edit = (changes) => writeFileSync(lab.manifest, manifest(changes));
  await source.check('up');
  await source.guest('db', 'echo precious >/data/db');
  await source.check('clone copy');
  expect((await copy.check('export copy.tar.gz')).stderr).toContain(copiedKeyWarning);
  expect((await source.check('export source.tar.gz')).stderr).not.toContain(copiedKeyWarning);
  const adopt = () => {
    rmSync(join(copy.home, 'state'), { recursive: true });
    return copy.output('recover --adopt --yes');
  };
  await adopt();
  expect((await copy.runJson('destroy --dry-run')).json).toMatchObject({ reason: 'node_protected' });
  await copy.check('up');
  expect(await copy.guest('db', 'cat /data/db')).toBe('precious');

  edit({ step: 'renamed' });
  await copy.check('up');
  await adopt();
  expect((await copy.runJson('up')).json).toMatchObject({ reason: 'step_outcome_unknown' });
  await copy.check('provision --step renamed --mark-done');
  await copy.check('up');
  expect(await copy.guest('db', 'cat /data/db')).toBe('precious');
  edit({ step: 'added', run: 'echo added >>/data/db' });
  await copy.check('up');
  expect(await copy.guest('db', 'cat /data/db')).toBe('precious\nadded');

  const expectUnknown = async () => {
    await adopt();
    expect((await copy.runJson('up')).json).toMatchObject({ reason: 'step_outcome_unknown' });
    expect(await copy.guest('db', 'cat /data/db')).toBe('precious\nadded');
  };
  edit({ step: 'added', run: 'echo edited >>/data/db' });
  await expectUnknown();
  // This is how the import of another node's root disk leaves the guest.
  await copy.guest('db', 'cd /var/lib/paddock; rm -r steps; touch disowned');
  await expectUnknown();
});
