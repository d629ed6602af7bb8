import { describe, expect, test } from 'vitest';
import { vmArgv } from '../../../../src/backends/qemu/process/args.ts';
import { machineProfiles } from '../../../../src/backends/qemu/host/features.ts';
import { modelCli } from '../model-cli.ts';
import { runSuccessfully } from '../retained-disk.ts';

const raw = (name, size = '1GiB') => `{ name: ${name}, size: ${size}, fs: none, persistent: true }`;
const mounted = (path) => `{ path: ${path}, size: 1GiB, persistent: true }`;

/** The first disk is on line 7. */
function describeDisks(cli, disks) {
  const manifest = `all:
  vars: { vm_image: local-mini, vm_cpu: 1, vm_mem: 256MiB, vm_disk: 1GiB }
  hosts:
    10.10.10.11:
      nodename: store
      vm_disks:
${disks.map((disk) => `        - ${disk}\n`).join('')}`;
  cli.manifests.set('paddock.yml', manifest);
  return cli;
}

async function labWith(...disks) {
  const cli = describeDisks(modelCli(), disks);
  await runSuccessfully(cli, 'up');
  return cli;
}

/** The serials of the running VM's disks, in the order of their PCI slots. */
function serials({ host }) {
  const argv = [...host.vms.values()].flatMap(({ config }) => vmArgv(config, machineProfiles.amd64));
  return argv.flatMap((argument) => /"serial":"([^"]+)"/u.exec(argument)?.[1] ?? []);
}

function diskFiles(cli) {
  return Object.fromEntries(cli.state()?.nodes['store']?.disks.map(({ disk, file }) => [disk, file]) ?? []);
}

describe('the manifest', () => {
  test.each([
    ['a repeated name', raw('osd0'), 'duplicate_disk'],
    ['a path with the ID of a raw disk', mounted('/osd0'), 'duplicate_disk'],
    ['a path with fs: none', '{ path: /data, fs: none }', 'bad_raw_disk'],
    ['a name without fs: none', '{ name: osd1 }', 'bad_raw_disk'],
    ['a name and a path', '{ name: osd1, path: /data, fs: ext4 }', 'bad_raw_disk'],
    ['fs: none without a name', '{ fs: none }', 'missing_field'],
    ['a path as a name', raw('/dev/vdb'), 'bad_raw_disk'],
    ['a name that is too long for a serial', raw('a'.repeat(21)), 'bad_raw_disk'],
    ['the name of the root disk', raw('root'), 'bad_raw_disk'],
    ['the serial of the seed', raw('paddock_seed'), 'bad_raw_disk'],
  ])('refuses %s with its line', async (_, disk, reason) => {
    const { answer } = await describeDisks(modelCli(), [raw('osd0'), disk]).run('validate');
    expect(answer.failures).toMatchObject([{ reason, message: expect.stringContaining('paddock.yml:8:') }]);
  });
});

describe('device order', () => {
  test('raw disks follow the root disk in the order of the manifest', async () => {
    const cli = await labWith(mounted('/z'), raw('osd2'), mounted('/a'), raw('osd10'), raw('ASM_1'));
    expect(serials(cli)).toEqual(['paddock_root', 'osd2', 'osd10', 'ASM_1', 'paddock_seed', 'a', 'z']);
  });

  test('without a raw disk, the seed follows the root disk', async () => {
    expect(serials(await labWith(mounted('/z'), mounted('/a')))).toEqual(['paddock_root', 'paddock_seed', 'a', 'z']);
  });

  test('moving a mounted disk is no change', async () => {
    const cli = describeDisks(await labWith(raw('wal'), mounted('/a')), [mounted('/a'), raw('wal')]);
    expect((await cli.run('plan')).answer.nodes).toMatchObject([{ outcome: 'unchanged' }]);
  });

  test('reordering raw disks needs a recreate, in which each disk keeps its name', async () => {
    const cli = await labWith(raw('wal'), raw('data'));
    const files = diskFiles(cli);
    describeDisks(cli, [raw('data'), raw('wal')]);
    const changes = [{ path: 'vm_disks[raw].order', from: 'wal, data', to: 'data, wal' }];
    expect((await cli.run('plan')).answer.nodes).toMatchObject([{ outcome: 'recreate', changes }]);
    expect((await cli.run('up')).answer.reason).toBe('recreate_required');
    await runSuccessfully(cli, 'recreate store --yes');
    expect(serials(cli)).toEqual(['paddock_root', 'data', 'wal', 'paddock_seed']);
    expect(diskFiles(cli)).toEqual(files);
  });
});

test('a mounted disk that is not persistent gives way to an empty raw disk with its ID', async () => {
  const cli = await labWith('{ path: /osd0, size: 1GiB }');
  const files = diskFiles(cli);
  describeDisks(cli, [raw('osd0')]);
  await runSuccessfully(cli, 'recreate store --yes');
  expect(serials(cli)).toEqual(['paddock_root', 'osd0', 'paddock_seed']);
  expect(diskFiles(cli)).not.toEqual(files);
});

describe('a retained raw disk', () => {
  test('is listed, reattached and deleted by its name', async () => {
    const cli = await labWith(raw('osd0'));
    const files = diskFiles(cli);
    await runSuccessfully(cli, 'destroy --yes');
    const disks = [{ path: 'osd0', fs: 'none', state: 'kept' }];
    expect((await cli.run('disk list')).answer).toMatchObject({ disks });
    await runSuccessfully(describeDisks(cli, [raw('osd0', '2GiB')]), 'up');
    expect(diskFiles(cli)).toEqual(files);
    await runSuccessfully(cli, 'destroy --yes');
    expect((await cli.run('disk delete store /osd0 --yes')).answer.reason).toBe('unknown_disk');
    await runSuccessfully(cli, 'disk delete store osd0 --yes');
    expect(cli.state()?.retained).toEqual([]);
  });

  test.each([
    ['is not attached as a mounted disk', raw('osd0'), mounted('/osd0')],
    ['cannot come from a mounted disk', mounted('/osd0'), raw('osd0')],
  ])('%s', async (_, before, after) => {
    const cli = describeDisks(await labWith(before), [after]);
    expect((await cli.run('recreate store --yes')).answer.reason).toBe('retained_incompatible');
    await runSuccessfully(cli, 'destroy --yes');
    expect((await cli.run('up')).answer.reason).toBe('retained_incompatible');
    expect(cli.state()?.retained).toHaveLength(1);
  });
});
