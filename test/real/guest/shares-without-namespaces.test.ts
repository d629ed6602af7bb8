/** @module-tag root */
import { chownSync, mkdirSync, readdirSync, readFileSync, statSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import {
  openLabWithoutNamespaces,
  withAppArmorSetting,
  withoutTranslation,
} from '../../lab/hosts/denied-namespaces.ts';
import { type Lab, openLab } from '../../lab/open-lab.ts';
import { oneNode } from '../../lab/two-nodes.ts';
import { withRealQemu } from '../../lab/with-real-qemu.ts';

const project = '{ host: project, guest: /vagrant, readonly: false }';
const reference = '{ host: reference, guest: /reference }';
const step = 'vm_provision: [{ name: build, run: "echo built >/vagrant/built" }]';

function describeNode(lab: Lab, ...variables: readonly string[]) {
  writeFileSync(lab.manifest, oneNode.replace('nodename: meta', ['nodename: meta', ...variables].join(', ')));
}

const withStep = (lab: Lab) =>
  writeFileSync(lab.manifest, readFileSync(lab.manifest, 'utf8').replace('vm_disks: []', `vm_disks: [], ${step}`));
/** The limit on open files depends on the machine that runs the test. */
const noticesOf = async (lab: Lab) =>
  ((await lab.json('plan')).notices ?? [])
    .map(({ reason }) => reason)
    .filter((reason) => reason !== 'share_open_file_limit');

/** The login user and root each read a private file of the host user, and create, change and delete files. */
async function expectReadsAndWrites(lab: Lab) {
  const path = (name: string) => join(lab.folder, 'project', name);
  for (const [name, sudo] of [
    ['login', false],
    ['root', true],
  ] as const) {
    writeFileSync(path(`${name}.txt`), 'host\n', { mode: 0o600 });
    chownSync(path(`${name}.txt`), lab.uid, lab.uid);
    const script = `cd /vagrant; grep . ${name}.txt; echo guest >>${name}.txt; mkdir ${name}; cd ${name}
      echo "echo ran" >new; mv new run; chmod +x run; ln -s run link; ./link; rm link; chown dba:dba run; stat -c %U:%G run`;
    expect(await lab.guest('meta', script, { sudo })).toBe('host\nran\ndba:dba');
    expect(readFileSync(path(`${name}.txt`), 'utf8')).toBe('host\nguest\n');
    expect(readdirSync(path(name))).toEqual(['run']);
    for (const each of [name, `${name}/run`])
      expect(statSync(path(each))).toMatchObject({ uid: lab.uid, gid: lab.uid, mode: expect.toSatisfy(isExecutable) });
  }
}

const isExecutable = (mode: number) => (mode & 0o777) === 0o755;

withRealQemu(() => {
  describe('without user namespaces, virtiofsd 1.13', () => {
    let lab: Lab;

    beforeAll(async () => {
      lab = await openLabWithoutNamespaces(['project', 'reference']);
      describeNode(lab, `vm_shares: [${project}, ${reference}]`);
      withStep(lab);
    }, 15 * 60_000);
    afterAll(() => lab.close());

    test('serves steps, the login user and root', async () => {
      await lab.check('up');
      expect(await lab.guest('meta', 'id -u; grep . /vagrant/built; grep -c " virtiofs " /proc/mounts')).toBe(
        '88\nbuilt\n2',
      );
      await expectReadsAndWrites(lab);
      await lab.guest('meta', 'chown 33:33 /vagrant/built', { sudo: true });
      expect(statSync(join(lab.folder, 'project', 'built')).uid).toBe(lab.uid);
    });

    test('keeps a read-only share read-only after a remount, and resolves links in the guest', async () => {
      writeFileSync(join(lab.folder, 'reference', 'file'), 'kept\n');
      chownSync(join(lab.folder, 'reference', 'file'), lab.uid, lab.uid);
      symlinkSync(lab.manifest, join(lab.folder, 'reference', 'link'));
      const before = statSync(join(lab.folder, 'reference', 'file'));
      const script = `mount -o remount,rw /reference; grep -q ' /reference virtiofs rw' /proc/mounts; cd /reference
        for change in 'touch new' 'touch file' 'echo x >>file' ': >file' 'chmod 777 file' 'mv file new' 'rm file' 'mkdir new'; do
          sh -c "$change" 2>&1 | grep -q Read-only || echo "allowed: $change"
        done; [ ! -e link ]; grep . file`;
      expect(await lab.guest('meta', script, { sudo: true })).toBe('kept');
      const { ctimeMs } = before;
      expect(statSync(join(lab.folder, 'reference', 'file'))).toMatchObject({ ctimeMs });
    });

    test('runs no step while a share is not mounted', async () => {
      await lab.guest('meta', 'rm /vagrant/built; umount /vagrant', { sudo: true });
      const refused = await lab.runJson('provision --step build');
      expect([refused.exit, refused.json.failures[0].reason]).toEqual([4, 'share_not_mounted']);
      expect(await lab.guest('meta', 'ls /vagrant')).toBe('');
      await lab.check('up');
      await lab.check('provision --step build');
      expect(readFileSync(join(lab.folder, 'project', 'built'), 'utf8')).toBe('built\n');
    });
  });

  describe('where AppArmor restricts user namespaces, a stand-in for virtiofsd 1.10', () => {
    let unrestricted: Lab;
    let lab: Lab;

    beforeAll(() => {
      const opened = openLab({ manifest: '', ordinaryUser: true, qemu10: true });
      unrestricted = opened.with({ env: withoutTranslation(opened), trim: true, errexit: true });
      lab = unrestricted.with({ env: withAppArmorSetting(opened) });
      mkdirSync(join(lab.folder, 'project'));
      chownSync(join(lab.folder, 'project'), lab.uid, lab.uid);
      describeNode(lab, `vm_shares: [${project}]`);
    }, 15 * 60_000);
    afterAll(() => lab.close());

    test('keeps the subordinate IDs of an existing node', async () => {
      await unrestricted.check('up');
      await lab.guest('meta', 'echo before >/vagrant/old', { sudo: true });
      await lab.check('restart');
      expect(await lab.guest('meta', 'touch /vagrant/new; stat -c %u /vagrant/old', { sudo: true })).toBe('0');
      for (const name of ['old', 'new']) expect(statSync(join(lab.folder, 'project', name)).uid).toBe(1_700_000);
    });

    test("gives the files of a new node's root to the host user", async () => {
      await lab.check('purge --yes');
      expect(await noticesOf(lab)).toEqual(['share_takes_host_uid']);
      await lab.check('up');
      await expectReadsAndWrites(lab);
    });
  });
});
