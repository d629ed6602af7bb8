import { execFileSync, spawnSync } from 'node:child_process';
import {
  chownSync,
  copyFileSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { temporaryDirectory } from '../../../fakes/temporary-directory.ts';
import { prepareMiniImage } from '../../../lab/images/mini-image.ts';
import { type Lab, openLab } from '../../../lab/open-lab.ts';
import { parseState } from '../../../lab/state/parse-state.ts';
import { repackArchive } from '../../../lab/state/repack-archive.ts';
import { oneNode } from '../../../lab/two-nodes.ts';

const timeoutMs = 5 * 60_000;
const manifest = `all:
  vars:
    vm_image: local-mini
    vm_cpu: 1
    vm_mem: 256MiB
    vm_disk: 1GiB
    vm_disks: []
    pg_admin_password: foreign-variable
    vm_provision: [{ name: count, run: echo ran >> ~/steps }]
  children:
    pg:
      hosts:
        10.10.10.10: { nodename: meta, vm_user_data: user-data.yml }
        10.10.10.11:
          nodename: db
          vm_disks: [{ path: /data, size: 1GiB, fs: ext4, persistent: true }]
          vm_ports: ["22"]
          vm_shares: [{ host: shared-sources, guest: /src }]
`;

function writeProject(directory: string, uid: number) {
  mkdirSync(join(directory, 'shared-sources'), { recursive: true });
  chownSync(join(directory, 'shared-sources'), uid, uid);
  writeFileSync(join(directory, 'shared-sources', 'owner'), directory);
  writeFileSync(join(directory, 'user-data.yml'), '#!/bin/sh\ntrue\n');
  writeFileSync(join(directory, 'paddock.yml'), manifest);
}

/** Logs in without Paddock, and returns what ssh says. */
function logIn(port: number, key: string) {
  const copy = join(temporaryDirectory('paddock-key-'), 'key');
  writeFileSync(copy, key, { mode: 0o600 });
  const options = ['BatchMode=yes', 'IdentitiesOnly=yes', 'StrictHostKeyChecking=no', 'UserKnownHostsFile=/dev/null'];
  const args = ['-F', 'none', '-i', copy, '-p', String(port), ...options.flatMap((each) => ['-o', each])];
  const { stdout, stderr } = spawnSync('ssh', [...args, 'dba@127.0.0.1', 'echo accepted'], { encoding: 'utf8' });
  return stdout + stderr;
}

describe('a lab that one ordinary user gives to another', { tags: ['root'] }, () => {
  let sender: Lab;
  let recipient: Lab;
  let archive: string;
  let exportedControlKey: string;
  let elsewhere;
  const inDemo = (words: string[], options = {}) =>
    recipient.output(['--lab', 'demo', ...words], { ...elsewhere, ...options });
  const demoHome = () => join(recipient.folder, '.paddock-labs', 'demo');
  const demoState = () => {
    const versions = readdirSync(join(demoHome(), 'state')).filter((name) => /^\d+\.json$/u.test(name));
    return parseState(readFileSync(join(demoHome(), 'state', versions.sort().at(-1)), 'utf8'));
  };

  beforeAll(async () => {
    sender = openLab({ manifest, ordinaryUser: true }).with({ timeoutMs });
    recipient = openLab({ manifest: '', ordinaryUser: true, userId: 1701 }).with({ timeoutMs });
    const env = { PADDOCK_HOME: undefined, PADDOCK_CACHE: join(recipient.folder, 'empty-cache') };
    elsewhere = { cwd: '/', env };
    writeProject(sender.folder, sender.uid);
    await sender.check('up');
    await sender.guest('db', 'echo rows > /data/table; echo config > /marker', { sudo: true });
    exportedControlKey = await sender.output('exec meta -- cat .ssh/paddock_control');
    archive = join(recipient.folder, 'lab.tar.gz');
  });

  afterAll(() => Promise.all([sender.close(), recipient.close()]));

  test('is exported to a private file without the login key, host paths or foreign variables', async () => {
    const file = join(sender.folder, 'lab.tar.gz');
    const pids = sender.vms().map(({ pid }) => pid);
    const report = await sender.json('export lab.tar.gz');
    expect(report).toMatchObject({ file, nodes: ['meta', 'db'], omittedShares: [{ node: 'db', guest: '/src' }] });
    expect(statSync(file)).toMatchObject({ mode: 0o100600, size: report.sizeBytes });
    const loginKey = readFileSync(join(sender.home, 'keys', 'login'), 'utf8').split('\n')[3];
    const contents = gunzipSync(readFileSync(file));
    const secrets = [loginKey, sender.folder, 'shared-sources', 'foreign-variable'];
    expect(secrets.filter((secret) => contents.includes(secret))).toEqual([]);
    expect(sender.vms().map(({ pid }) => pid)).toEqual(pids);
    await sender.check('plan --exit-code');

    const again = await sender.run(['export', 'lab.tar.gz', '--json']);
    expect(JSON.parse(again.stdout)).toMatchObject({ reason: 'export_exists' });
    copyFileSync(file, archive);
    chownSync(archive, recipient.uid, recipient.uid);
  });

  test("no longer accepts the archive's control key", async () => {
    for (const { sshPort } of Object.values(sender.state().nodes))
      expect(logIn(sshPort, exportedControlKey)).toContain('Permission denied');
    expect(await sender.output('exec meta -- ssh db hostname')).toBe('db\n');
    await sender.check('stop');
  });

  test('boots with its data, without a manifest and with an empty cache', async () => {
    const report = JSON.parse(await inDemo(['import', archive, '--json']));
    expect(report.nodes).toMatchObject([
      { name: 'meta', ready: true },
      { name: 'db', ready: true },
    ]);
    expect(report.changes).toMatchObject([{ node: 'db', reason: 'share_not_imported' }]);
    expect(await inDemo(['exec', 'meta', '--', 'ssh', 'db', 'cat', '/data/table', '/marker'])).toBe('rows\nconfig\n');
    expect(await inDemo(['port', 'db', '22'])).toMatch(/\d{4,5}\n$/u);
    const again = await recipient.run(['import', archive, '--lab', 'demo', '--json'], elsewhere);
    expect(JSON.parse(again.stdout)).toMatchObject({ reason: 'lab_not_empty' });
  });

  test("refuses the first user's keys", () => {
    const key = (home: string) => readFileSync(join(home, 'keys', 'login'), 'utf8');
    for (const { sshPort } of Object.values(demoState().nodes)) {
      expect(logIn(sshPort, key(demoHome()))).toContain('accepted');
      expect(logIn(sshPort, key(sender.home))).toContain('Permission denied');
      expect(logIn(sshPort, exportedControlKey)).toContain('Permission denied');
    }
  });

  test("takes the recipient's share from the project's manifest, and repeats no step", async () => {
    const cwd = join(recipient.folder, 'project');
    writeProject(cwd, recipient.uid);
    const { nodes } = JSON.parse(await inDemo(['plan', '--json'], { cwd }));
    expect(nodes.map(({ changes }) => changes.map(({ path }) => path))).toEqual([[], ['vm_shares[/src]']]);
    await inDemo(['reload', '--shares', 'db'], { cwd });
    await inDemo(['up'], { cwd });
    await inDemo(['plan', '--exit-code'], { cwd });
    expect(await inDemo(['exec', 'db', '--', 'cat', 'steps', '/data/table', '/src/owner'])).toBe(`ran\nrows\n${cwd}`);
  });

  test('is purged completely', async () => {
    await inDemo(['purge', '--yes']);
    expect(recipient.vms()).toEqual([]);
    expect(existsSync(demoHome())).toBe(false);
  });
});

test('a snapshot of a UEFI node is imported into a project, also with variables of another size', async () => {
  const images = join(prepareMiniImage(), 'images');
  const { digest } = JSON.parse(readFileSync(join(images, 'local-mini.amd64.json'), 'utf8'));
  const lab = openLab({
    manifest: oneNode.replace('local-mini', 'local-uefi'),
    cache: temporaryDirectory('paddock-cache-'),
  }).with({ timeoutMs });
  onTestFinished(() => lab.close());
  const image = join(images, `${digest.replace(':', '-')}.qcow2`);
  await lab.check(['image', 'import', image, '--name', 'uefi', '--boot', 'uefi']);
  await lab.check('up');
  await lab.guest('meta', 'echo saved > marker');
  await lab.check('snapshot save ready');
  await lab.guest('meta', 'echo later > marker');
  await lab.check('export lab.tar.gz --snapshot ready');
  await lab.check('purge --yes');

  const exported = join(lab.folder, 'lab.tar.gz');
  const foreign = repackArchive(exported, {
    edit({ directory, description }) {
      execFileSync('qemu-img', ['resize', '-q', join(directory, description.lab.nodes[0].firmwareVars), '+64K']);
    },
  });
  const named = { env: { PADDOCK_HOME: undefined } };
  for (const [file, changes] of [
    [exported, []],
    [foreign, [{ node: 'meta', reason: 'firmware_vars_replaced' }]],
  ]) {
    expect(await lab.json(['import', file, '--lab', 'copy'], named)).toMatchObject({ changes });
    expect(await lab.output('exec meta -- cat marker', named)).toBe('saved\n');
    await lab.check('plan --exit-code', named);
    await lab.check('purge --yes', named);
  }
});
