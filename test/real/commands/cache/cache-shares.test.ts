/** @module-tag root */
import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { copyMiniImages, prepareMiniImage } from '../../../lab/images/mini-image.ts';
import { openLab } from '../../../lab/open-lab.ts';
import { skippingClock, slowWork } from '../../../lab/provision/slow-step.ts';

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
  const rebuild = () => lab.json('recreate --yes --cache');
  return { lab, path, write, rebuild };
}

function manifestOf(run: string): string {
  const sizes = { vm_image: 'local-mini', vm_cpu: 1, vm_mem: '256MiB', vm_disk: '1GiB', vm_disks: [] };
  const vm_shares = [{ host: '.', guest: '/vagrant', readonly: false, inputs: [] }];
  const vars = { ...sizes, vm_shares, vm_provision: [{ name: 'step', run }] };
  return JSON.stringify({ all: { vars, hosts: { '10.10.10.10': { nodename: 'meta' } } } });
}

test('identical contents and an open file prevent a template, and a new checkout misses once', async () => {
  const { lab, path, write, rebuild } = openProject();
  const withStep = (run: string) => write('paddock.yml', manifestOf(run));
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
