import { createHash, randomBytes } from 'node:crypto';
import { appendFileSync, chmodSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { type Lab, openLab } from '../../../lab/open-lab.ts';

let lab: Lab;
const at = (name) => join(lab.folder, name);

function manifest(steps, settings = {}) {
  const vars = { vm_image: 'local-mini', vm_cpu: 1, vm_mem: 256, vm_disk: 1, vm_disks: [], vm_provision: steps };
  return JSON.stringify({ all: { hosts: { '10.10.10.10': { nodename: 'a' } }, vars: { ...vars, ...settings } } });
}

async function provision(steps, exit = 0, settings = {}) {
  writeFileSync(lab.manifest, manifest(steps, settings));
  const { stdout, stderr } = await lab.check('provision --json', { exit });
  return { ...JSON.parse(stdout), lines: [...stderr.matchAll(/^a \| (.*)/gmu)].map(([, line]) => line) };
}

const asRoot = (script) => lab.guest('a', script, { sudo: true, errexit: true });

beforeAll(async () => {
  lab = openLab({ manifest: manifest([]), isolateNetwork: true });
  await lab.check('up');
});
afterAll(() => lab.close());

test('lines written to /dev/stderr are shown, also after a change of user', async () => {
  const steps = [
    { name: 'e1', run: 'echo one; echo two >/dev/stderr; cat <(echo three)' },
    { name: 'e2', sudo: true, run: 'echo a long line; sleep 2; sudo -u dba sh -c "echo why >/dev/stderr"; exit 1' },
  ];
  expect((await provision(steps, 1)).lines).toEqual(['one', 'two', 'three', 'a long line', 'why']);
  expect(await asRoot('ls /var/lib/paddock/steps')).not.toMatch(/\.(?:out|in|pipe)$/mu);
});

test('only the runner holds the lock of an attempt, although mksh leaks a descriptor', async () => {
  const run = 'sleep 1; ls -l /proc/[0-9]*/fd 2>/dev/null | grep -c "/var/lib/paddock/steps/[0-9a-f-]*$"';
  expect((await provision([{ name: 'holders', sudo: true, run }])).lines).toEqual(['1']);
});

test('a timeout ends the sudo commands of a step and of a script', async () => {
  const run = `sudo sh -c "trap '' TERM; echo began; sleep 987; touch /late"`;
  expect(await provision([{ name: 't', run, timeout: '5s' }], 1)).toMatchObject({
    command: { timedOut: true },
    lines: expect.arrayContaining(['began']),
  });
  writeFileSync(at('slow.sh'), run);
  expect((await lab.run(['provision', '--script', 'slow.sh', '--timeout', '5s', 'a'])).stdout).toContain('began');
  expect(await asRoot('ps')).not.toContain('sleep 987');
});

test('background jobs outlive their steps and fill no file', async () => {
  const job = (name) => `{ until [ -e go ]; do sleep 1; done; seq 50000; touch ${name}; } & echo ${name}`;
  const steps = [
    { name: 'job', run: job('ran') },
    { name: 'waiting', wait: job('waited'), timeout: '30s' },
  ];
  expect((await provision(steps)).lines).toEqual(['ran', 'waited']);
  expect(await asRoot('ls -l /proc/[0-9]*/fd || true')).not.toContain('.out');
  await provision([{ name: 'jobs-end', wait: 'touch go; ls ran waited', timeout: '1m' }]);
});

test('a directory with a file of 16 MiB arrives', async () => {
  const data = randomBytes(2 ** 24);
  mkdirSync(at('files'));
  writeFileSync(at('files/large'), data);
  await provision([{ name: 'large', copy: 'files', to: '/var', mode: '0640' }]);
  expect(await asRoot('md5sum </var/files/large')).toContain(createHash('md5').update(data).digest('hex'));
});

test('a copy replaces a running program, keeps its owner and follows its mode', async () => {
  await lab.check('cp a:/usr/bin/busybox sleep');
  const steps = [
    { name: 'bin', copy: 'sleep', to: '/opt/', rerun: 'changed' },
    { name: 'start', sudo: true, run: 'chown dba /opt/sleep; /opt/sleep 700 &' },
  ];
  await provision(steps);
  appendFileSync(at('sleep'), randomBytes(1000));
  chmodSync(at('sleep'), 0o700);
  await provision(steps);
  await lab.check('cp a:/opt/sleep back');
  expect(readFileSync(at('back')).equals(readFileSync(at('sleep')))).toBe(true);
  expect(await asRoot('stat -c "%a %U" /opt/sleep; ls -A /opt')).toBe('700 dba\nsleep\n');
  expect(await asRoot('ps')).toContain('/opt/sleep 700');
});

test('a copy writes in place where it cannot rename', async () => {
  await asRoot('touch /srv/under /srv/bound; mount --bind /srv/under /srv/bound');
  writeFileSync(at('value'), '17\n');
  await provision(['/srv/bound', '/proc/sys/vm/swappiness'].map((to, n) => ({ name: `c${n}`, copy: 'value', to })));
  expect(await asRoot('cat /srv/under /proc/sys/vm/swappiness; ls -A /srv')).toBe('17\n17\nbound\nunder\n');
});

test('scripts and guest settings run from noexec mounts', async () => {
  await asRoot('for d in /tmp /var/lib/paddock; do mount --bind $d $d; mount -o remount,bind,noexec $d; done');
  expect(await asRoot('grep -cE " /(tmp|var/lib/paddock) .*noexec" /proc/mounts')).toBe('2\n');
  writeFileSync(at('n.sh'), '#!/bin/sh\necho ran\n');
  expect((await lab.check('provision --script n.sh a')).stdout).toContain('ran\n');
  expect((await provision([{ name: 'n', script: 'n.sh' }], 0, { vm_mtu: 1400 })).lines).toContain('ran');
  await provision([]);
  await asRoot('umount -l /tmp /var/lib/paddock');
});

test('a full disk is named, and the next step stays pending', async () => {
  const message = expect.stringContaining('no space is left on /var/lib/paddock in');
  const run = 'cd /var/lib/paddock; touch $(seq 30)';
  const next = [{ name: 'next', sudo: true, run: 'echo ran >>/run/next' }];
  await asRoot('mount -t tmpfs -o nr_inodes=20 tmpfs /var/lib/paddock');
  expect(await provision([{ name: 'fill', sudo: true, run }], 1)).toMatchObject({ reason: 'step_failed', message });
  // The end of the step has freed its own files.
  await asRoot(`(${run}) || true`);
  expect(await provision(next, 4)).toMatchObject({ reason: 'step_blocked', message });
  await asRoot('umount -l /var/lib/paddock');
  await provision(next);
  expect(await asRoot('cat /run/next')).toBe('ran\n');
});

test('each line is shown and logged once when a step cuts the network', async () => {
  const run = 'echo before; sleep 4; ip link set mgmt0 down; sleep 90; ip link set mgmt0 up; echo the reason; exit 1';
  const { lines } = await provision([{ name: 'net', sudo: true, run }], 1);
  expect(lines).toEqual(['before', expect.stringContaining('connection'), 'the reason']);
  expect((await lab.check('logs --source provision a')).stdout).toContain(lines.join('\n'));
});
