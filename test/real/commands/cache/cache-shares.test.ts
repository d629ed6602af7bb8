/** @module-tag root */
import { existsSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { copyMiniImages, prepareMiniImage } from '../../../lab/images/mini-image.ts';
import { openLab } from '../../../lab/open-lab.ts';
import { skippingClock, slowWork } from '../../../lab/provision/slow-step.ts';
import { withRealQemu } from '../../../lab/with-real-qemu.ts';

function openProject() {
  const cache = mkdtempSync('/tmp/paddock-cache-');
  copyMiniImages(prepareMiniImage(), cache);
  const base = openLab({ manifest: '', cache, isolateNetwork: true, qemu10: true });
  onTestFinished(() => base.close(() => rmSync(cache, { recursive: true })));
  const cwd = join(base.folder, 'project');
  mkdirSync(cwd);
  const lab = base.with({ cwd, env: skippingClock, trim: true, timeoutMs: 400_000 });
  const path = (name: string) => join(cwd, name);
  const write = (name: string, text: string) => writeFileSync(path(name), text);
  const read = (name: string) => readFileSync(path(name), 'utf8');
  const rebuild = (words = '--cache') => lab.json(`recreate --yes ${words}`);
  return { lab, path, write, read, rebuild };
}

function manifestOf(names: readonly string[], steps: readonly object[], more = {}): string {
  const sizes = { vm_image: 'local-mini', vm_cpu: 1, vm_mem: '256MiB', vm_disk: '1GiB', vm_disks: [] };
  const vm_shares = [{ host: '.', guest: '/vagrant', readonly: false, inputs: [] }];
  const hosts = Object.fromEntries(names.map((nodename, index) => [`10.10.10.1${index}`, { nodename }]));
  return JSON.stringify({ all: { vars: { ...sizes, vm_shares, vm_provision: steps, ...more }, hosts } });
}

const stepsRun = ({ provisioning }) =>
  provisioning.steps.filter(({ nodes }) => nodes.some(({ ran }) => ran)).map(({ name }) => name);

const vagrantfile = `Vagrant.configure("2") do |config|
  config.vm.box = "debian/bookworm64"
  config.vm.provision "install", type: "shell", inline: "cd /vagrant; cat conf/app.ini >/installed; cat *.txt; ${slowWork}"
  config.vm.provision "finish", type: "shell", inline: "echo one >/finished"
end
`;

withRealQemu(() => {
  describe('the cache with shares', { timeout: 1_500_000 }, () => {
    test('a converted lab is rebuilt from a checkpoint, until a listed file is edited', async () => {
      const { lab, path, write, read, rebuild } = openProject();
      mkdirSync(path('conf'));
      for (const name of ['conf/app.ini', 'edited.txt', 'replaced.txt', 'deleted.txt']) write(name, 'old\n');
      write('Vagrantfile', vagrantfile);
      // The Debian 13 root has no Ruby.
      const converter = openLab({ manifest: '', cache: lab.cache });
      onTestFinished(() => converter.close());
      await converter.check('init --from Vagrantfile --image local-mini --cpu 1 --mem 256MiB', { cwd: path('') });
      write(
        'paddock.yml',
        read('paddock.yml').replace(/^( *)(.*)readonly: false/mu, (line, indent, start) =>
          start === '' ? `${line}\n${indent}inputs: [conf]` : `${line}, inputs: [conf]`,
        ),
      );
      const first = await lab.json('up --cache');
      expect(first.cache).toMatchObject({ result: 'miss', notSaved: null, checkpoints: [{ steps: 0 }, { steps: 1 }] });
      const [boot, installed] = first.cache.checkpoints.map(({ id }) => id);

      write('paddock.yml', read('paddock.yml').replace('echo one', 'echo two'));
      write('edited.txt', 'a longer edit\n');
      write('new', 'replacement\n');
      renameSync(path('new'), path('replaced.txt'));
      const second = await rebuild();
      expect([second.cache.template, stepsRun(second)]).toEqual([installed, ['finish']]);
      const state = 'cat /installed /finished /vagrant/*.txt';
      expect(await lab.guest('default', state)).toBe('old\ntwo\nold\na longer edit\nreplacement');

      write('conf/app.ini', 'new\n');
      rmSync(path('deleted.txt'));
      const third = await rebuild();
      expect([third.cache.template, stepsRun(third)]).toEqual([boot, ['install', 'finish']]);
      expect(third.cache.message).toContain('/vagrant/conf/app.ini');
      expect(await lab.guest('default', state)).toBe('new\ntwo\na longer edit\nreplacement');

      write('paddock.yml', read('paddock.yml').replace('inputs: [conf]', 'inputs: [conf, edited.txt]'));
      await lab.check('plan --exit-code');
    });

    test('a join token in the share gives the same result with and without the cache', async () => {
      const { lab, write, read, rebuild } = openProject();
      const steps = [
        { name: 'init', hosts: 'master', run: 'cat /proc/sys/kernel/random/uuid | tee ~/token >/vagrant/token' },
        { name: 'join', hosts: 'worker', run: 'cp /vagrant/token ~/token' },
      ];
      write('paddock.yml', manifestOf(['master', 'worker'], steps));
      const tokens = new Set<string>();
      const expectJoined = async (report) => {
        const token = read('token').trim();
        const seen = [await lab.guest('master', 'cat ~/token'), await lab.guest('worker', 'cat ~/token')];
        expect([stepsRun(report), seen, tokens.has(token)]).toEqual([['init', 'join'], [token, token], false]);
        tokens.add(token);
      };
      const first = await lab.json('up --cache');
      const unsaved = { saved: null, notSaved: 'share_modified' };
      expect(first.cache).toMatchObject({ ...unsaved, checkpoints: [{ steps: 0 }] });
      await expectJoined(first);
      const second = await rebuild();
      expect(second.cache).toMatchObject({ ...unsaved, template: first.cache.checkpoints[0].id, checkpoints: [] });
      await expectJoined(second);
      const worker = await rebuild('worker --cache');
      expect([worker.cache.template, stepsRun(worker)]).toEqual([first.cache.checkpoints[0].id, ['join']]);
      expect(await lab.guest('worker', 'cat ~/token')).toBe(await lab.guest('master', 'cat /vagrant/token'));
      await expectJoined(await rebuild('--no-cache'));
    });

    test('identical contents and an open file prevent a template, and a new checkout misses once', async () => {
      const { lab, path, write, rebuild } = openProject();
      const withStep = (run: string) => write('paddock.yml', manifestOf(['meta'], [{ name: 'step', run }]));
      write('same', 'same\n');
      withStep('cd /vagrant; cp -p same /tmp; cp -p /tmp/same same');
      expect((await lab.json('up --cache')).cache).toMatchObject({ notSaved: 'share_modified' });

      withStep(`exec 3</vagrant/same; setsid sleep 900 >/dev/null 2>&1 & ${slowWork}`);
      const { stdout, stderr } = await lab.check('recreate --yes --cache --json');
      expect(JSON.parse(stdout).cache).toMatchObject({ result: 'prefix', notSaved: 'save_failed' });
      expect(stderr).toContain('uses /vagrant/same');

      renameSync(path(''), `${path('')}.old`);
      mkdirSync(path(''));
      withStep('true');
      expect((await rebuild()).cache).toMatchObject({ reason: 'share_changed', notSaved: null });
      expect((await rebuild()).cache).toMatchObject({ result: 'hit' });
      await lab.guest('meta', 'touch /vagrant/after');
      expect(existsSync(path('after'))).toBe(true);
    });
  });
});
