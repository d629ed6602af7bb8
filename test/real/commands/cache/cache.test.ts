import { existsSync, mkdtempSync, readdirSync, rmSync, statSync, utimesSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest';
import { buildCrashCli } from '../../../crash/crash-build.ts';
import { mountSmallDisk } from '../../../lab/disks/small-disk.ts';
import { lacksRoot } from '../../../lab/lacks-root.ts';
import { copyMiniImages, prepareMiniImage } from '../../../lab/images/mini-image.ts';
import { type CommandOptions, type Lab, type LabOptions, openLab } from '../../../lab/open-lab.ts';
import { skippingClock, slowWork } from '../../../lab/provision/slow-step.ts';
import { withRealQemu } from '../../../lab/with-real-qemu.ts';

/** Only a guest that continues from the saved memory has this file. */
const token = '/dev/shm/token';
const firstSteps = [
  { name: 'token', run: `mkdir -p /dev/shm; cat /proc/sys/kernel/random/uuid >${token}`, sudo: true },
  {
    name: 'data',
    hosts: 'meta',
    run: 'echo "$PASSWORD" >/data/file',
    sudo: true,
    env: { PASSWORD: { from_env: 'PW' } },
  },
];

function manifestOf(steps: readonly object[], { peer = false, meta = {} } = {}): string {
  const hosts = {
    '10.10.10.10': { nodename: 'meta', vm_disks: [{ path: '/data', size: '1GiB', persistent: true }], ...meta },
    ...(peer && { '10.10.10.11': { nodename: 'peer' } }),
  };
  const vars = { vm_image: 'local-mini', vm_cpu: 1, vm_mem: '256MiB', vm_disk: '1GiB', vm_disks: [] };
  return JSON.stringify({ all: { vars: { ...vars, vm_provision: steps }, hosts } });
}

const manifest = manifestOf(firstSteps);
const labs: Lab[] = [];
let cache = '';
let templates = '';

/** Without a budget, the cache holds only the last finished lab of each kind. */
function open(text: string, options: Partial<LabOptions> = {}, budget = '0'): Lab {
  const lab = openLab({ manifest: text, cache, isolateNetwork: true, ...options }).with({
    env: { PW: 'first', PADDOCK_CHECKPOINT_BUDGET: budget },
    timeoutMs: 240_000,
  });
  labs.push(lab);
  return lab;
}

const up = (lab: Lab, options?: CommandOptions) => lab.json('up --cache', options);
const listed = async (lab: Lab) => (await lab.json('image list')).templates;
const stepsRun = ({ provisioning }) =>
  provisioning.steps.filter(({ nodes }) => nodes.some(({ ran }) => ran)).map(({ name }) => name);

const read = (lab: Lab, file: string, node = 'meta') => lab.output(['exec', node, '--', 'cat', file]);

function useNewCache(): void {
  beforeAll(() => {
    cache = mkdtempSync('/tmp/paddock-cache-');
    templates = join(cache, `templates-${process.getuid?.()}`);
    copyMiniImages(prepareMiniImage(), cache);
  });
  afterEach(async () => {
    for (const lab of labs.splice(0)) await lab.close();
  });
  afterAll(() => {
    rmSync(cache, { recursive: true, force: true });
  });
}

withRealQemu(() => {
  describe('a two-node template', { timeout: 600_000 }, () => {
    useNewCache();
    const pair = manifestOf(firstSteps, { peer: true, meta: { vm_ports: ['18080:80'] } });
    let id = '';
    let saved = '';

    test('is saved by the first up, which leaves the lab running', async () => {
      const lab = open(pair);
      const report = await up(lab);
      expect(report.cache).toMatchObject({ result: 'miss', reason: 'no_template', saved: expect.any(String) });
      id = report.cache.saved;
      saved = await read(lab, token, 'peer');
      expect(await listed(lab)).toMatchObject([{ id, nodes: ['meta', 'peer'], steps: ['token', 'data'] }]);
      expect((await lab.run(['image', 'list'])).stdout).toContain(id);
      expect((await up(lab)).cache).toMatchObject({ result: 'skipped', reason: 'lab_has_nodes', saved: null });
      await lab.json('purge --yes');
    });

    test('gives an empty lab its memory and disks, with the forwards of the new manifest', async () => {
      const lab = open(pair.replace('18080', '18081'));
      const { planHash } = await lab.json('plan');
      await lab.json(['up', '--cache', '--expect-plan', '0'.repeat(64)], { exit: 4 });
      const report = await lab.json(['up', '--cache', '--expect-plan', planHash]);
      expect(report.cache).toMatchObject({ result: 'hit', template: id, saved: null, notSaved: null });
      expect(report.nodes).toMatchObject([
        { action: 'created', ready: true, ports: ['127.0.0.1:18081:80'] },
        { action: 'created', ready: true },
      ]);
      expect(stepsRun(report)).toEqual([]);
      expect([await read(lab, token, 'peer'), await read(lab, '/data/file')]).toEqual([saved, 'first\n']);
      await lab.json('plan --exit-code');
    });

    test('is the start for added steps, and labs outlive a prune', async () => {
      const added = { name: 'added', hosts: 'peer', run: 'echo ran >>added', rerun: 'always' };
      const longer = manifestOf([...firstSteps, added], { peer: true });
      const first = open(longer);
      const report = await up(first);
      expect(report.cache).toMatchObject({ result: 'prefix', template: id, saved: expect.any(String) });
      expect(stepsRun(report)).toEqual(['added']);
      await first.json('purge --yes');

      const lab = open(longer);
      expect((await up(lab)).cache).toMatchObject({ result: 'hit', template: report.cache.saved });
      expect([await read(lab, token, 'peer'), await read(lab, 'added', 'peer')]).toEqual([saved, 'ran\nran\n']);
      expect((await lab.json('image prune')).templates).toHaveLength(1);
      expect(readdirSync(templates)).toEqual([]);
      await lab.json('restart meta');
      expect(await read(lab, '/data/file')).toBe('first\n');
    });
  });

  describe('checkpoints', { timeout: 600_000 }, () => {
    useNewCache();
    const slow = { name: 'slow', run: `${slowWork}; echo once >>slow` };
    const withLast = (run: string) => manifestOf([...firstSteps, slow, { name: 'last', run }], { peer: true });

    test('survive a failed build, and the edited step continues from the memory with a correct clock', async () => {
      const failed = open(withLast('false'), {}, '1G');
      await up(failed, { exit: 1, env: skippingClock });
      const saved = await read(failed, token, 'peer');
      await failed.json('purge --yes');

      const lab = open(withLast('date +%s >clock'), {}, '1G');
      const { cache: planned } = await lab.json('plan --cache');
      expect(planned.steps.map(({ cached }) => cached)).toEqual([true, true, true, false]);
      const startedAt = Date.now() / 1000;
      const report = await up(lab);
      expect([report.cache.template, stepsRun(report)]).toEqual([planned.template, ['last']]);
      expect([await read(lab, token, 'peer'), await read(lab, 'slow')]).toEqual([saved, 'once\n']);
      expect(Number(await read(lab, 'clock'))).toBeGreaterThan(startedAt - 4);
      const { templates: pruned, removed } = await lab.json('image prune --templates');
      expect([pruned.filter(({ checkpoint }) => !checkpoint).length, removed]).toEqual([1, []]);
    });

    test('of two builds at once evict each other without harm', async () => {
      const labs = ['a', 'b'].map((word) =>
        open(manifestOf([{ name: 'word', run: `echo ${word} >>word` }]), {}, '100M'),
      );
      await Promise.all(labs.map((lab) => up(lab)));
      for (const lab of labs) await lab.json('purge --yes');
      await Promise.all(labs.map((lab) => up(lab)));
      expect(await Promise.all(labs.map((lab) => read(lab, 'word')))).toEqual(['a\n', 'b\n']);
      expect((await listed(labs[0])).filter(({ problem }) => problem !== null)).toEqual([]);
    });
  });

  describe('one node', { timeout: 600_000 }, () => {
    useNewCache();

    test('a lab with a failed step is not saved, even by the up that finishes it', async () => {
      const lab = open(manifestOf([{ name: 'flaky', run: 'test -e tried || { touch tried; false; }' }]));
      await up(lab, { exit: 1 });
      expect((await up(lab)).cache).toMatchObject({ result: 'skipped', saved: null });
      expect(await listed(lab)).toEqual([]);
    });

    test('two labs and two commands on one lab can miss at once, and then hit at once', async () => {
      const [a, b] = [open(manifest), open(manifest)];
      const misses = await Promise.all([up(a), up(a), up(b)]);
      expect(misses.filter((report) => report.cache.saved !== null)).toHaveLength(2);
      expect(await listed(a)).toMatchObject([{ problem: null }]);
      for (const lab of [a, b]) await lab.json('purge --yes');
      const hits = await Promise.all([up(a), up(a), up(b)]);
      expect(hits.filter((report) => report.cache.result === 'hit')).toHaveLength(2);
      expect(await read(a, token)).toBe(await read(b, token));
      expect(a.vms()).toHaveLength(1);
    });

    test('a retained disk keeps its data', async () => {
      const lab = open(manifest);
      const { cache: hit } = await up(lab);
      expect(hit).toMatchObject({ result: 'hit' });
      await lab.run(['exec', 'meta', '--', 'sudo', 'sh', '-c', 'echo mine >/data/own; sync']);
      await lab.json('destroy --yes');
      expect((await up(lab)).cache).toMatchObject({ result: 'skipped', reason: 'retained_disk', saved: null });
      expect(await read(lab, '/data/own')).toBe('mine\n');
    });

    test('memory that QEMU cannot load leads to a boot and a new template, even for a protected node', async () => {
      const lab = open(manifestOf(firstSteps, { meta: { vm_protect: true } }));
      const [{ id, directory }] = await listed(lab);
      const memory = join(directory, readdirSync(directory).find((name) => name.endsWith('.memory')) ?? '');
      const { atime, mtime } = statSync(memory);
      writeFileSync(memory, 'garbage', { flag: 'r+' });
      utimesSync(memory, atime, mtime);
      const report = await up(lab);
      expect(report.cache).toMatchObject({ result: 'miss', reason: 'template_unusable', saved: id });
      expect(stepsRun(report)).toEqual(['token', 'data']);
      expect(lab.state()).toMatchObject({ retained: [], lab: { applied: { meta: { protect: true } } } });
      expect((await up(open(manifest))).cache).toMatchObject({ result: 'hit' });
    });

    test('a new secret replaces the template', async () => {
      const lab = open(manifest);
      const { cache: miss } = await up(lab, { env: { PW: 'second' } });
      expect(miss).toMatchObject({ result: 'miss', reason: 'secret_changed' });
      expect(await read(lab, '/data/file')).toBe('second\n');
      expect(await listed(lab)).toMatchObject([{ id: miss.saved }]);
    });

    test('a kill before the template is published leaves a running lab, and files that prune deletes', async () => {
      const lab = open(manifest, { script: (await buildCrashCli()).path });
      await lab.json('image prune');
      const env = { PADDOCK_CRASH_AT: 'before templates.publish' };
      expect(await lab.run(['up', '--cache'], { env })).toMatchObject({ signal: 'SIGKILL' });
      expect(await read(lab, '/data/file')).toBe('first\n');
      expect(await listed(lab)).toEqual([]);
      const [{ file }] = (await lab.json('image prune')).deleted;
      expect([existsSync(file), readdirSync(templates)]).toEqual([false, []]);
    });

    if (lacksRoot('mount a small file system')) return;

    test('a full cache only warns', async () => {
      const disk = mountSmallDisk(templates, '4M');
      try {
        const lab = open(manifest);
        expect((await up(lab)).cache).toMatchObject({ result: 'miss', saved: null, notSaved: 'save_failed' });
        expect(readdirSync(templates)).toEqual([]);
        expect(await read(lab, '/data/file')).toBe('first\n');
        await lab.json('plan --exit-code');
      } finally {
        disk.unmount();
      }
    });
  });
});
