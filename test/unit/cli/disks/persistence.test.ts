import { describe, expect, test, vi } from 'vitest';
import { modelCli } from '../model-cli.ts';
import { modelLabHome } from '../../../fakes/model-paths.ts';

const manifest = (disks) => `all:
  vars: { vm_image: local-mini, vm_cpu: 1, vm_mem: 256MiB, vm_disk: 1GiB }
  hosts:
    10.10.10.11: { nodename: n1, vm_disks: [${disks}] }
`;
const persistent = '{ path: /data, size: 1GiB, fs: ext4, persistent: true }';
const plain = persistent.replace('true', 'false');
const xfs = persistent.replace('ext4', 'xfs');

async function labOf(disks) {
  const cli = modelCli();
  await works(cli, disks, 'up');
  return cli;
}

async function works(cli, disks, ...lines) {
  cli.manifests.set('paddock.yml', manifest(disks));
  for (const line of lines) expect(await cli.run(line), line).toMatchObject({ exit: 0 });
}

async function refused(cli, disks, ...lines) {
  cli.manifests.set('paddock.yml', manifest(disks));
  for (const line of lines) {
    const { exit, answer } = await cli.run(line);
    expect(exit, line).toBe(4);
    const reasons = answer.failures?.map(({ reason }) => reason) ?? [];
    expect(reasons.filter((reason) => reason !== 'recreate_required' && reason !== 'not_created')).toEqual([
      'retained_incompatible',
    ]);
    expect(answer.failures?.at(-1)?.message).toContain('set persistent: true to keep it');
    expect(answer.next).toEqual([]);
  }
}

/** Returns the file of the node's /data disk. */
function attached(cli) {
  return cli.state()?.nodes['n1']?.disks.find(({ disk }) => disk === 'data')?.file ?? '';
}

function fileExists(cli, file) {
  return cli.host.files.has(`${modelLabHome}/${file}`);
}

/** Builds a state in which a retained disk was attached although its spec is not persistent. */
async function markAttachedAsEphemeral(cli) {
  const state = cli.state();
  const own = state?.nodes['n1'];
  const disks = own.spec.disks.map((disk) => ({ ...disk, persistent: false }));
  const changed = { ...own, spec: { ...own.spec, disks } };
  const next = { ...state, version: state.version + 1, nodes: { ...state.nodes, n1: changed } };
  expect(await cli.store.commit(state, next)).toMatchObject({ ok: true });
}

describe('a persistent disk that the manifest changes to persistent: false', () => {
  test('after the node is destroyed, plan and up report the mismatch and only explicit deletion removes the disk', async () => {
    const cli = await labOf(persistent);
    const file = attached(cli);
    await works(cli, persistent, 'destroy --yes');
    await refused(cli, plain, 'up', 'recreate n1 --yes');
    expect((await cli.run('plan')).answer.blocked).toMatchObject([{ reason: 'retained_incompatible' }]);
    await works(cli, plain, 'destroy --yes');
    expect(fileExists(cli, file)).toBe(true);
    await works(cli, plain, 'destroy --delete-persistent --yes', 'up');
    expect(fileExists(cli, file)).toBe(false);
  });

  test('while the node exists, recreate is refused and destroy retains the disk', async () => {
    const cli = await labOf(persistent);
    const file = attached(cli);
    await refused(cli, plain, 'recreate n1 --yes', 'up', 'recreate --yes');
    await works(cli, plain, 'destroy n1 --yes');
    expect(fileExists(cli, file)).toBe(true);
    await works(cli, persistent, 'up');
    expect(attached(cli)).toBe(file);
  });

  test.each(['up', 'recreate --yes'])(
    'unprotect --disk undoes the persistence from %s, and keeps the disk',
    async (line) => {
      const cli = await labOf(plain);
      const file = attached(cli);
      await works(cli, persistent, line);
      vi.spyOn(cli.ports.approver, 'confirm').mockResolvedValueOnce({ kind: 'no_terminal' });
      expect((await cli.run('unprotect n1 --disk /data')).answer.reason).toBe('confirmation_required');
      expect((await cli.run('unprotect n1 --disk /log --yes')).answer.reason).toBe('unknown_disk');
      expect((await cli.run('unprotect --disk /data --yes')).answer.reason).toBe('usage_error');
      await works(cli, plain, 'unprotect n1 --yes');
      await refused(cli, plain, 'up --yes');
      expect((await cli.run('up')).answer.failures?.at(-1)?.message).toContain('unprotect n1 --disk /data');
      await works(cli, plain, 'unprotect n1 --disk /data --yes', 'plan --exit-code', 'up');
      expect([attached(cli), fileExists(cli, file)]).toEqual([file, true]);
      await works(cli, plain, 'recreate --yes');
      expect(fileExists(cli, file)).toBe(false);
    },
  );

  test('unprotect --disk refuses while the superseded instance shares the disk', async () => {
    const cli = await labOf(persistent);
    await works(cli, persistent, 'recreate --yes --no-wait');
    expect((await cli.run('unprotect n1 --disk /data --yes')).answer.reason).toBe('usage_error');
    await works(cli, persistent, 'up', 'unprotect n1 --disk /data --yes');
  });

  test('if already reattached, destroy retains it, recreate is refused and persistent: true restores it', async () => {
    const cli = await labOf(persistent);
    const file = attached(cli);
    await works(cli, persistent, 'destroy --yes', 'up');
    await markAttachedAsEphemeral(cli);
    await refused(cli, plain, 'recreate n1 --yes');
    await works(cli, persistent, 'recreate n1 --yes');
    expect(attached(cli)).toBe(file);
    await markAttachedAsEphemeral(cli);
    await works(cli, plain, 'destroy n1 --yes');
    expect(fileExists(cli, file)).toBe(true);
    expect(cli.state()?.retained.map((disk) => disk.file)).toEqual([file]);
  });
});

describe('an ephemeral disk that the manifest changes to persistent: true', () => {
  test('becomes persistent without a restart', async () => {
    const cli = await labOf(plain);
    const file = attached(cli);
    const pids = () => [...cli.host.vms.values()].map(({ identity }) => identity.pid);
    const before = pids();
    cli.manifests.set('paddock.yml', manifest(persistent));
    const plan = await cli.run('plan');
    expect(plan.answer.nodes).toMatchObject([{ outcome: 'unchanged', next: 'paddock up n1' }]);
    await works(cli, persistent, 'up', 'plan --exit-code');
    expect(pids()).toEqual(before);
    await works(cli, persistent, 'destroy --yes');
    expect(fileExists(cli, file)).toBe(true);
    await works(cli, persistent, 'up');
    expect(attached(cli)).toBe(file);
  });

  const withSecond = `${persistent}, { path: /log, size: 1GiB }`;

  test('is kept by destroy, although up was refused', async () => {
    const cli = await labOf(`${plain}, { path: /scratch, size: 1GiB }`);
    const file = attached(cli);
    cli.manifests.set('paddock.yml', manifest(withSecond));
    expect((await cli.run('up')).answer.reason).toBe('reload_required');
    const { planHash, nodes } = (await cli.run('destroy --dry-run')).answer;
    expect(JSON.stringify(nodes)).toContain('"kept"');
    await works(cli, withSecond, `destroy --yes --expect-plan ${planHash}`);
    expect(cli.state()?.retained.map((disk) => disk.file)).toEqual([file]);
    await works(cli, withSecond, 'up');
    expect([attached(cli), fileExists(cli, file)]).toEqual([file, true]);
  });

  test('is kept by the rerun of a killed destroy, even without the manifest', async () => {
    const cli = await labOf(plain);
    const file = attached(cli);
    cli.manifests.set('paddock.yml', manifest(persistent));
    expect(await cli.killedAt('destroy --yes', 'before hypervisor.stop')).not.toBeNull();
    cli.manifests.clear();
    expect(await cli.run('destroy --yes')).toMatchObject({ exit: 0 });
    expect(fileExists(cli, file)).toBe(true);
  });

  test.each(['purge --yes', 'destroy --delete-persistent --yes'])('is deleted by %s', async (line) => {
    const cli = await labOf(plain);
    const file = attached(cli);
    await works(cli, persistent, line);
    expect(fileExists(cli, file)).toBe(false);
  });

  test("follows the manifest of the lab's last up, not the default manifest", async () => {
    const cli = modelCli();
    cli.manifests.set('ci.yml', manifest(plain));
    await works(cli, persistent, 'up -f ci.yml', 'destroy --yes', 'up -f ci.yml');
    const file = attached(cli);
    cli.manifests.set('ci.yml', manifest(persistent));
    await works(cli, plain, 'destroy --yes');
    expect(cli.state()?.retained.map((disk) => disk.file)).toEqual([file]);
  });

  test('stops a recreate that omits the -f of the last up', async () => {
    const cli = modelCli();
    cli.manifests.set('ci.yml', manifest(plain));
    for (const line of ['up -f ci.yml', 'recreate --yes', 'up -f ci.yml']) expect((await cli.run(line)).exit).toBe(0);
    const file = attached(cli);
    cli.manifests.set('ci.yml', manifest(plain).replace('n1,', 'n1, vm_protect: true,'));
    expect((await cli.run('recreate --yes')).answer.reason).toBe('node_protected');
    cli.manifests.set('ci.yml', manifest(persistent));
    expect((await cli.run('recreate --yes')).answer.reason).toBe('usage_error');
    expect((await cli.run('recreate --yes -f ci.yml')).exit).toBe(0);
    expect([attached(cli), fileExists(cli, file)]).toEqual([file, true]);
  });

  test('is kept if the manifest is invalid', async () => {
    const cli = await labOf(plain);
    const file = attached(cli);
    cli.manifests.set('paddock.yml', `${manifest(persistent)}[`);
    for (const line of ['destroy --yes', 'recreate --yes', 'purge --yes'])
      expect((await cli.run(line)).exit).not.toBe(0);
    expect([attached(cli), fileExists(cli, file)]).toEqual([file, true]);
  });

  test('survives a recreate for another change unless the manifest describes a different disk', async () => {
    const cli = await labOf(plain);
    const file = attached(cli);
    cli.manifests.set('paddock.yml', manifest(persistent).replace('vm_disk: 1GiB', 'vm_disk: 768MiB'));
    expect(await cli.run('recreate n1 --yes')).toMatchObject({ exit: 0 });
    expect([attached(cli), fileExists(cli, file)]).toEqual([file, true]);
    const other = await labOf(plain);
    const replaced = attached(other);
    await works(other, xfs, 'recreate n1 --yes');
    expect(fileExists(other, replaced)).toBe(false);
  });
});

describe('a node with a persistent disk and older retained disks for the same path', () => {
  async function withOlder() {
    const cli = await labOf(persistent);
    const older = attached(cli);
    await works(cli, '', 'recreate n1 --yes');
    const state = cli.state();
    // Hide the first disk while the second is created.
    const hidden = { ...state, version: state.version + 1, retained: [] };
    expect(await cli.store.commit(state, hidden)).toMatchObject({ ok: true });
    await works(cli, persistent, 'recreate n1 --yes');
    const now = cli.state();
    const both = { ...now, version: now.version + 1, retained: state.retained };
    expect(await cli.store.commit(now, both)).toMatchObject({ ok: true });
    const own = attached(cli);
    expect(own).not.toBe(older);
    return { cli, older, own };
  }

  test('keeps its disk across recreates, with an unchanged manifest or another disk', async () => {
    const { cli, older, own } = await withOlder();
    const two = `${persistent}, { path: /log, size: 1GiB }`;
    for (const disks of [persistent, persistent, two, two]) {
      await works(cli, disks, 'recreate n1 --yes');
      expect(attached(cli)).toBe(own);
      expect(cli.state()?.retained.map(({ file }) => file)).toEqual([older]);
    }
  });

  test('is checked against the disk that would be attached, not the older disk', async () => {
    const { cli, own } = await withOlder();
    const state = cli.state();
    const retained = state.retained.map((disk) => ({ ...disk, fs: 'xfs' }));
    const other = { ...state, version: state.version + 1, retained };
    expect(await cli.store.commit(state, other)).toMatchObject({ ok: true });
    await works(cli, persistent, 'recreate n1 --yes');
    expect(attached(cli)).toBe(own);
    const [kept] = retained;
    cli.manifests.set('paddock.yml', manifest(xfs));
    // Only the older disk matches, so plan names its file and the current disk is detached.
    expect((await cli.run('plan')).answer.nodes).toMatchObject([
      { effects: { attaches: [`disk /data (${kept?.file ?? ''})`], setsAside: ['disk /data'], removes: [] } },
    ]);
    await works(cli, xfs, 'recreate n1 --yes');
    expect(attached(cli)).toBe(kept?.file);
    expect(cli.state()?.retained.map(({ file }) => file)).toEqual([own]);
  });

  test('gets the most recently retained disk after being destroyed', async () => {
    const { cli, older, own } = await withOlder();
    await works(cli, persistent, 'destroy n1 --yes', 'up');
    expect(attached(cli)).toBe(own);
    expect(fileExists(cli, older)).toBe(true);
  });
});
