import { mkdtempSync, readFileSync, rmSync, statSync, utimesSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { isReseedDue } from '../../../../src/core/guest/wake.ts';
import { copyMiniImages, prepareMiniImage } from '../../../lab/images/mini-image.ts';
import { type Lab, openLab } from '../../../lab/open-lab.ts';
import { recordSsh } from '../../../lab/ssh/record-ssh.ts';
import { skippingClock, slowWork } from '../../../lab/provision/slow-step.ts';

/** Only a guest that continues from a checkpoint after the first step repeats this value. */
const token = '/dev/shm/token';

function manifestOf(last: string): string {
  const vm_provision = [
    { name: 'token', run: `mkdir -p /dev/shm; cat /proc/sys/kernel/random/uuid >${token}; ${slowWork}`, sudo: true },
    { name: 'last', run: last },
  ];
  const hosts = {
    '10.10.10.10': { nodename: 'meta', vm_disks: [{ path: '/data', size: '1GiB', persistent: true }] },
    '10.10.10.11': { nodename: 'peer', vm_ports: [80] },
  };
  const vars = { vm_image: 'local-mini', vm_cpu: 1, vm_mem: '256MiB', vm_disk: '1GiB', vm_disks: [], vm_provision };
  return JSON.stringify({ all: { vars, hosts } });
}

let lab: Lab;
let cache = '';
const sh = (node: string, script: string) => lab.output(['exec', node, '--', 'sh', '-c', script]);
const bootId = (node: string) => sh(node, 'cat /proc/sys/kernel/random/boot_id');
const access = ({ nodes }) => nodes.map(({ ssh, ports }) => ({ ssh, ports }));

let first: { tokens: string[]; boots: string[]; access: unknown };

beforeAll(() => {
  cache = mkdtempSync('/tmp/paddock-cache-');
  copyMiniImages(prepareMiniImage(), cache);
  lab = openLab({ manifest: manifestOf('false'), cache, isolateNetwork: true }).with({
    env: skippingClock,
    timeoutMs: 300_000,
  });
});
afterAll(() => lab.close(() => rmSync(cache, { recursive: true, force: true })));

test('recreate --cache is the next command after a failed build', async () => {
  const { next } = await lab.json('up --cache', { exit: 1 });
  expect(next.at(-1)).toMatch(/recreate --cache --delete-persistent$/u);
  first = {
    tokens: [await sh('meta', `cat ${token}`), await sh('peer', `cat ${token}`)],
    boots: [await bootId('meta'), await bootId('peer')],
    access: access(await lab.json('status')),
  };
});

test('rebuilds the lab from the checkpoint before the edited step', async () => {
  await sh('meta', 'sudo touch junk /data/junk');
  writeFileSync(lab.manifest, manifestOf(`${slowWork}; echo fixed >last`));
  const report = await lab.json('recreate --cache --delete-persistent --yes');
  expect(report).toMatchObject({ cache: { result: 'prefix', saved: expect.any(String) }, retained: [] });
  expect([await sh('meta', `cat ${token}`), await sh('peer', `cat ${token}`)]).toEqual(first.tokens);
  expect(await sh('meta', 'cat last; ls junk /data/junk 2>/dev/null; ssh peer cat last')).toBe('fixed\nfixed\n');
  expect(access(await lab.json('status'))).toEqual(first.access);
  await lab.json('plan --exit-code');
});

test('takes one node from its own boot checkpoint, while the other keeps running', async () => {
  await sh('meta', 'sudo sh -c "echo alive >/dev/shm/alive"');
  expect((await lab.json('recreate peer --cache --yes')).cache).toMatchObject({ result: 'prefix', saved: null });
  expect(await bootId('peer')).toBe(first.boots[1]);
  expect(await sh('peer', `cat ${token}`)).not.toBe(first.tokens[1]);
  expect(await sh('meta', 'cat /dev/shm/alive; ssh peer cat last')).toBe('alive\nfixed\n');
});

test('a restore sets the clock and reseeds in one login to each node, and leaves the marker alone', async () => {
  const marker = () => sh('peer', 'ls -i --full-time /var/lib/paddock/ready');
  await sh('peer', 'sudo date -s @$(($(date +%s) - 3600))');
  const saved = await marker();
  await lab.check('snapshot save behind');
  const ssh = recordSsh(lab);
  const { stdout, stderr } = await ssh.lab.check('snapshot restore behind --yes');
  const nodes = Object.values(lab.state().nodes);
  expect(ssh.loginPorts().sort()).toEqual(nodes.map(({ sshPort }) => sshPort).sort());
  expect(nodes.filter(isReseedDue)).toEqual([]);
  expect(stdout + stderr).not.toContain('warning');
  expect(Math.abs(Number(await sh('peer', 'date +%s')) - Date.now() / 1000)).toBeLessThan(60);
  expect(await marker()).toBe(saved);
  await lab.check('snapshot delete behind --yes');
});

test('boots instead if QEMU cannot load the memory', async () => {
  const { templates } = await lab.json('image list');
  const { directory } = templates.find(({ steps }) => steps.length === 0);
  const { frozen } = JSON.parse(readFileSync(join(directory, 'template.json'), 'utf8'));
  const memory = join(directory, frozen.nodes[1].memory.file);
  const { size, atime, mtime } = statSync(memory);
  writeFileSync(memory, Buffer.alloc(size));
  utimesSync(memory, atime, mtime);
  const report = await lab.json('recreate peer --cache --yes');
  expect(report).toMatchObject({ status: 'complete', cache: { result: 'miss', reason: 'template_unusable' } });
  expect(await bootId('peer')).not.toBe(first.boots[1]);
  expect(await sh('meta', 'ssh peer cat last')).toBe('fixed\n');
});
