import { describe, expect, test } from 'vitest';
import { cliAfter } from './model-cli.ts';

const kept = '{ path: /data, size: 2GiB, fs: ext4, persistent: true }';
const alone = `all:
  vars: { vm_image: local-mini, vm_cpu: 1, vm_mem: 256MiB, vm_disk: 2GiB, vm_disks: [] }
  hosts:
    10.10.10.11: { nodename: node-1, vm_disks: [${kept}] }
`;
const withPeer = `${alone}    10.10.10.12: { nodename: node-2 }\n`;
const smaller = kept.replace('2GiB', '1GiB');
const mismatches = [
  ['smaller', smaller, 'set size: 2GiB to keep it'],
  ['of another file system', kept.replace('fs: ext4', 'fs: xfs'), 'set fs: ext4 to keep it'],
];

const labOf = (manifest) => cliAfter(manifest, 'up');

function edit(cli, from, to) {
  const text = cli.manifests.get('paddock.yml') ?? '';
  expect(text).toContain(from);
  cli.manifests.set('paddock.yml', text.replace(from, to));
}

async function plan(cli) {
  return (await cli.run('plan')).answer;
}

async function works(cli, line) {
  expect(await cli.run(line), line).toMatchObject({ exit: 0 });
}

const effects = (cli) => cli.host.effects.length;
const reasons = (answer) => answer.failures?.map(({ reason }) => reason);
const retained = (cli) => cli.state()?.retained.map(({ path }) => path);

describe('a retained disk that does not match the manifest', () => {
  test.each(mismatches)(
    '%s: plan reports that recreate is blocked and how to keep the disk',
    async (_, disk, keeps) => {
      const cli = await labOf(withPeer);
      edit(cli, kept, disk);
      const planned = await plan(cli);
      expect(planned.nodes[0]).toMatchObject({ next: null, obstacles: [{ reason: 'retained_incompatible' }] });
      expect(planned.blocked.map(({ reason, next }) => [reason, next])).toEqual([
        ['recreate_required', []],
        ['retained_incompatible', []],
      ]);
      expect(planned.blocked[0]?.message).toMatch(
        /^node-1 \(vm_disks\[\/data\]\.(size|fs)\): the change needs a recreate, which erases the root disk and non-persistent data disks\. Recreate is blocked for node-1$/u,
      );
      expect(planned.blocked[1]?.message).toContain(
        `${keeps}, or use another path to create a separate disk. To discard the disk, run paddock recreate --delete-persistent node-1, which erases all disks of the node. To keep its other persistent disks, destroy the node, then run paddock disk delete node-1 /data`,
      );
      const before = effects(cli);
      for (const [line, expected] of [
        ['up', ['recreate_required', 'retained_incompatible']],
        ['reload node-1', ['recreate_required', 'retained_incompatible']],
        ['resize --all', ['recreate_required', 'retained_incompatible']],
        ['recreate node-1 --yes', ['retained_incompatible']],
      ]) {
        const refused = await cli.run(line);
        expect([refused.exit, reasons(refused.answer), refused.answer.next]).toEqual([4, expected, []]);
      }
      expect(effects(cli)).toBe(before);
    },
  );

  test('a different path creates a new disk and retains the old disk', async () => {
    const cli = await labOf(withPeer);
    edit(cli, kept, smaller.replace('/data', '/other'));
    expect((await plan(cli)).nodes[0]).toMatchObject({ next: 'paddock reload node-1', obstacles: [] });
    await works(cli, 'recreate node-1 --yes');
    expect(retained(cli)).toEqual(['/data']);
  });

  test.each([
    ['alone', alone],
    ['beside another node, which stays', withPeer],
  ])(
    '%s: deletion is mentioned after the edit, is not a suggested command, and resolves the mismatch',
    async (_, manifest) => {
      const cli = await labOf(manifest);
      edit(cli, kept, smaller);
      const refused = await cli.run('recreate node-1 --yes');
      expect(refused.answer).toMatchObject({ next: [] });
      expect(refused.answer.failures?.map(({ message }) => message).join()).toMatch(
        /set size: \S+ to keep it, .*\. To discard the disk, run paddock recreate --delete-persistent node-1, .* destroy the node, then run paddock disk delete node-1 \/data$/u,
      );
      expect((await cli.run('up')).answer.next).toEqual(refused.answer.next);
      const peer = cli.state()?.nodes['node-2']?.uuid;
      for (const line of ['destroy node-1 --yes', 'disk delete node-1 /data --yes', 'up']) await works(cli, line);
      expect((await plan(cli)).nodes.every(({ settled }) => settled)).toBe(true);
      expect(cli.state()?.nodes['node-2']?.uuid).toBe(peer);
    },
  );

  test('after its node is destroyed, plan reports that up is blocked and the same edits resolve it', async () => {
    const cli = await labOf(withPeer);
    await works(cli, 'destroy node-1 --yes');
    edit(cli, kept, smaller);
    const planned = await plan(cli);
    expect(planned.nodes[0]).toMatchObject({ next: null, obstacles: [{ reason: 'retained_incompatible' }] });
    expect(planned.blocked).toMatchObject([{ reason: 'retained_incompatible', nodes: ['node-1'], next: [] }]);
    expect(reasons((await cli.run('up')).answer)).toEqual(['retained_incompatible']);
    expect(reasons((await cli.run('reload node-1')).answer)).toEqual(['not_created', 'retained_incompatible']);
    edit(cli, smaller, smaller.replace('/data', '/other'));
    await works(cli, 'up');
    expect(retained(cli)).toEqual(['/data']);
  });

  test('after the lab is destroyed, deletion is mentioned but not suggested, and unblocks up', async () => {
    const cli = await labOf(alone);
    await works(cli, 'destroy node-1 --yes');
    edit(cli, kept, smaller);
    const refused = await cli.run('up');
    expect(refused.answer).toMatchObject({
      reason: 'retained_incompatible',
      message: expect.stringMatching(/\. To discard the disk, run paddock disk delete node-1 \/data$/u),
      next: [],
    });
    await works(cli, 'disk delete node-1 /data --yes');
    await works(cli, 'up');
  });

  test('is attached and grown before boot if a new node requests a larger size', async () => {
    const cli = await labOf(withPeer);
    await works(cli, 'destroy node-1 --yes');
    edit(cli, kept, kept.replace('2GiB', '3GiB'));
    const before = effects(cli);
    await works(cli, 'up');
    const verbs = cli.host.effects.slice(before).map((effect) => effect.split(' ')[0]);
    expect(verbs.indexOf('grow')).toBeGreaterThan(0);
    expect(verbs.indexOf('grow')).toBeLessThan(verbs.indexOf('launch'));
    const disk = cli.state()?.nodes['node-1']?.disks[0];
    expect(disk?.outputs).toMatchObject({ reattached: true, virtualSizeBytes: 3 * 2 ** 30, growthDue: false });
  });
});

describe('a protected node', () => {
  const lab = withPeer.replace('nodename: node-1', 'nodename: node-1, vm_protect: true');

  test('blocks a recreate, which plan suggests once protection is removed', async () => {
    const cli = await labOf(lab);
    edit(cli, 'vm_protect: true', 'vm_protect: true, vm_image: local-other');
    expect((await plan(cli)).nodes[0]).toMatchObject({ next: null, obstacles: [{ reason: 'node_protected' }] });
    const refused = await cli.run('up');
    expect(reasons(refused.answer)).toEqual(['recreate_required', 'node_protected']);
    expect(refused.answer.next).toEqual([]);
    edit(cli, 'vm_protect: true', 'vm_protect: false');
    for (const line of (await cli.run('up')).answer.next ?? []) await works(cli, `${line} --yes`);
    expect((await plan(cli)).nodes.every(({ settled }) => settled)).toBe(true);
  });

  test('suppresses all recreate suggestions if it blocks a recreate of the whole lab', async () => {
    const cli = await labOf(lab);
    edit(cli, 'vars: {', 'vars: { node_admin_username: ops,');
    expect((await plan(cli)).nodes.map(({ next }) => next)).toEqual([null, null]);
    const refused = await cli.run('up node-2');
    expect(refused.answer).toMatchObject({ reason: 'envelope_changed', next: ['paddock plan'] });
    expect(refused.answer.message).toContain('Recreate is blocked for node-1');
    edit(cli, 'vm_protect: true', 'vm_protect: false');
    await works(cli, 'recreate --yes');
  });

  test.each(['destroy node-1', 'destroy', 'purge'])(
    '%s: no command is suggested until the manifest is edited',
    async (line) => {
      const cli = await labOf(lab);
      const refused = await cli.run(`${line} --yes`);
      expect(refused).toMatchObject({ exit: 4, answer: { reason: 'node_protected', next: [] } });
      edit(cli, 'vm_protect: true', 'vm_protect: false');
      await works(cli, 'up');
      await works(cli, `${line} --yes`);
    },
  );

  const gone = lab.replace(/ *10\.10\.10\.1\d: \{ nodename: node-1.*\n/u, '');

  test.each(['up', 'recreate node-1 --yes', 'recreate --yes', 'resize --all', 'reload'])(
    '%s suggests no command if it is absent from the manifest, and works once it is restored unprotected',
    async (line) => {
      const cli = await labOf(lab);
      expect(gone).not.toBe(lab);
      cli.manifests.set('paddock.yml', gone);
      const refused = await cli.run(line);
      expect([refused.exit, reasons(refused.answer), refused.answer.next]).toEqual([
        4,
        ['nodes_removed', 'node_protected'],
        [],
      ]);
      const words = refused.answer.failures?.map(({ message }) => message) ?? [];
      expect(words[0]).toMatch(/Restore the manifest entry, .* or destroy the node\. Destroy is blocked for node-1$/u);
      expect(words[1]).toMatch(
        /vm_protect: false in the manifest and run paddock up, or run paddock unprotect [\w -]+$/u,
      );
      expect((await cli.run('destroy node-1 --yes')).answer).toMatchObject({ reason: 'node_protected', next: [] });
      cli.manifests.set('paddock.yml', lab.replace('vm_protect: true', 'vm_protect: false'));
      await works(cli, 'up');
      await works(cli, 'destroy node-1 --yes');
    },
  );
});

test('for an envelope change with protected nodes, plan names the required edit and never suggests itself', async () => {
  const cli = await labOf(withPeer.replace('vm_disks: []', 'vm_disks: [], vm_protect: true'));
  edit(cli, 'vm_disks: [],', 'vm_disks: [], node_admin_username: other,');
  const planned = await plan(cli);
  expect(planned.blocked.map(({ reason, next }) => [reason, next])).toEqual([
    ['envelope_changed', []],
    ['node_protected', []],
  ]);
  expect(planned.blocked[1]?.message).toContain('Set vm_protect: false explicitly in the manifest');
  edit(cli, 'vm_protect: true', 'vm_protect: false');
  await works(cli, 'recreate --yes');
  await works(cli, 'up');
});
