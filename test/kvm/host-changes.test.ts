/** @module-tag root */
// These cases change the host's CPU and the access to /dev/kvm, so they always use an emulated host.
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import { type Lab, openLab } from '../lab/open-lab.ts';
import { oneNode } from '../lab/two-nodes.ts';
import { type EmulatedHost, openEmulatedHost } from './emulated-host.ts';
import { expectKvm, hasKvm, type KvmLab, labOn, queryKvm, readData, shell, writeData } from './kvm-lab.ts';

const manifest = oneNode.replace('vm_image', 'vm_boot_timeout: 15m, vm_image');
const hideKvm = '[ ! -e /dev/kvm ] || mount --bind /dev/null /dev/kvm; exec "$@"';
const withoutKvm = ['unshare', '--mount', 'sh', '-ec', hideKvm, 'sh'];
const cpuWarning = 'the host CPU or kernel changed';
const underTcg = [{ name: 'meta', kvm: false }];

describe('a lab with the default accelerator', () => {
  let host: EmulatedHost;
  let lab: KvmLab;
  let local: Lab;
  let tcgLab: KvmLab;
  let diskUnderTcg: string[];

  const expectLocalTcg = async () => expect((await tcgLab.json('status')).nodes[0].accelerator.name).toBe('tcg');

  beforeAll(async () => {
    local = openLab({ manifest, isolateNetwork: true });
    tcgLab = local.with({ under: withoutKvm, timeoutMs: 600_000 });
    await tcgLab.check('up');
    await expectLocalTcg();
    diskUnderTcg = (await writeData(tcgLab)).disk;
    await tcgLab.check('export tcg.tar.gz');
    await tcgLab.check('purge --yes');

    host = await openEmulatedHost('amd64');
    lab = labOn(host);
    expect(await hasKvm(host)).toBe(true);
    await shell(host, 'cat >paddock.yml', manifest);
    await shell(host, 'base64 -d >tcg.tar.gz', readFileSync(join(local.folder, 'tcg.tar.gz'), 'base64'));
    await lab.check('import tcg.tar.gz --no-start');
    await lab.check('up');
  });
  beforeEach(() => host.allowKvm(true));
  afterAll(() => Promise.all([host?.close(), local?.close()]));

  test('moves from a TCG host to a KVM host with its disk', async () => {
    await expectKvm(host, ['meta']);
    expect(await readData(lab)).toEqual({ disk: diskUnderTcg, memory: ['lost'] });
  });

  test('moves from a KVM host to a TCG host with its disk', async () => {
    const { disk } = await writeData(lab);
    await lab.check('export kvm.tar.gz');
    writeFileSync(join(local.folder, 'kvm.tar.gz'), await shell(host, 'base64 -w0 kvm.tar.gz'), 'base64');
    await tcgLab.check('import kvm.tar.gz');
    await expectLocalTcg();
    expect(await readData(tcgLab)).toEqual({ disk, memory: ['lost'] });
    await tcgLab.check('purge --yes');
  });

  test('keeps memory that was saved under KVM until KVM is available again', async () => {
    const saved = await writeData(lab);
    await lab.check('suspend');
    host.allowKvm(false);
    const refused = await lab.run('resume --json');
    host.allowKvm(true);
    expect((await lab.check('resume')).stderr).not.toContain(cpuWarning);
    expect(refused.stdout).toContain('"saved_memory_unusable"');
    await expectKvm(host, ['meta']);
    expect(await readData(lab)).toEqual(saved);
  });

  test('warns when it resumes on the same CPU model with fewer features', async () => {
    const saved = await writeData(lab);
    await lab.check('suspend');
    // The guest does not use these instructions, so it survives their loss.
    expect(await shell(host, 'cat /proc/cpuinfo')).toContain(' sse4a ');
    await host.rebootWithout(['sse4a']);
    expect(await shell(host, 'cat /proc/cpuinfo')).not.toContain(' sse4a ');
    expect(await hasKvm(host)).toBe(true);
    expect((await lab.check('resume')).stderr).toContain(cpuWarning);
    await expectKvm(host, ['meta']);
    expect(await readData(lab)).toEqual(saved);
  });

  // A guest under two levels of TCG is too slow to log in to.
  test('fails the check for KVM after a fallback to TCG, and returns to KVM only at its next boot', async () => {
    const { disk } = await writeData(lab);
    host.allowKvm(false);
    await lab.check('reload --no-wait');
    expect(await queryKvm(host)).toEqual(underTcg);
    await expect(expectKvm(host, ['meta'])).rejects.toThrow('query-kvm');

    await lab.check('suspend');
    host.allowKvm(true);
    expect(await hasKvm(host)).toBe(true);
    await lab.check('resume --no-wait');
    expect(await queryKvm(host)).toEqual(underTcg);

    await lab.check('stop --force');
    await lab.check('start');
    await expectKvm(host, ['meta']);
    expect(await readData(lab)).toEqual({ disk, memory: ['lost'] });
  });
});
