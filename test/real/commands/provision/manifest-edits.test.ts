// Edits of the manifest of one running mini guest. Each test continues from the last.
import { mkdirSync, mkdtempSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { type Lab, openLab } from '../../../lab/open-lab.ts';
import { withRealQemu } from '../../../lab/with-real-qemu.ts';

const disk = { name: 'r', size: '16M', fs: 'none' };
const copy = { name: 'app', copy: 'app/', to: '/srv/app', rerun: 'changed' };

withRealQemu(() => {
  let lab: Lab;
  let cwd = '';
  const vars = { vm_image: 'local-mini', vm_cpu: 1, vm_mem: 256, vm_disk: 1, node_admin_username: 'dba' };
  const paddock = (line: string, exit = 0) => lab.check(line, { cwd, exit, timeoutMs: 400_000 });
  const inGuest = (script: string) => lab.guest('a', script, { cwd, sudo: true });

  function edit(changes: object) {
    const all = { vars: Object.assign(vars, changes), hosts: { '10.10.10.10': { nodename: 'a' } } };
    writeFileSync(join(cwd, 'paddock.yml'), JSON.stringify({ all }));
  }

  beforeAll(async () => {
    lab = openLab({ manifest: '' });
    cwd = mkdtempSync(join(lab.folder, 'project-'));
    mkdirSync(join(cwd, 'app/var'), { recursive: true });
    writeFileSync(join(cwd, 'app/var/f'), 'data\n');
    edit({ vm_disks: [disk], vm_nics: [{ network: 'dmz', address: '172.16.1.1' }], vm_provision: [copy] });
    await paddock('up');
  }, 600_000);
  afterAll(() => lab.close());

  test('a new owner gets the directories that the copy created, and others are named', async () => {
    await inGuest('mkdir -p /opt/old');
    const owned = { ...copy, owner: 'dba' };
    edit({ vm_provision: [owned, { ...owned, name: 'old', to: '/opt/old' }] });
    expect((await paddock('up')).stderr).toContain('/opt/old/ keeps its owner');
    expect(await inGuest('stat -c %U /srv/app /srv/app/var /srv/app/var/f /opt/old/var /opt/old')).toBe(
      'dba\ndba\ndba\ndba\nroot\n',
    );
  });

  test('a manual step needs its file only when it runs', async () => {
    edit({ vm_provision: [{ name: 'later', manual: true, copy: 'dump.sql', to: '/tmp/' }] });
    await paddock('plan --exit-code');
    await paddock('up');
    expect(JSON.parse((await paddock('provision --step later --json', 2)).stdout).reason).toBe('step_file_unusable');
    writeFileSync(join(cwd, 'dump.sql'), 'rows\n');
    await paddock('provision --step later');
    expect(await inGuest('cat /tmp/dump.sql')).toBe('rows\n');
  });

  test('a step starts with a PATH that lacks bash', async () => {
    const env = { PATH: '/opt/bin:$PATH' };
    const text = 'echo "$PATH" >>/tmp/paths';
    const actions = [{ run: text }, { wait: text }, { run: `#!/bin/sh\n${text}` }, { run: text, login: true }];
    edit({ vm_provision: actions.map((action, index) => ({ name: `path-${index}`, ...action, env })) });
    expect((await paddock('up')).stderr).toContain('login: true');
    expect(await inGuest('cat /tmp/paths')).toBe('/opt/bin:$PATH\n'.repeat(actions.length));
  });

  test('after reload --no-wait, status shows the pending setup until up has run it', { timeout: 600_000 }, async () => {
    edit({ vm_nics: [{ network: 'dmz', address: '172.16.1.2' }], vm_provision: [] });
    await paddock('reload --no-wait');
    expect((await paddock('status --json')).stdout).toContain('guest setup pending');
    await paddock('up');
    expect(await inGuest('ip -4 -o addr')).toContain('172.16.1.2/24');
    expect((await paddock('status --json')).stdout).not.toContain('guest setup pending');
  });

  test('destroy keeps a disk that a refused up could not mark as persistent', { timeout: 600_000 }, async () => {
    await inGuest('echo written | dd of=/dev/vdb conv=fsync');
    edit({
      vm_disks: [
        { ...disk, persistent: true },
        { ...disk, name: 's' },
      ],
    });
    await paddock('up', 4);
    await paddock('destroy --yes');
    await paddock('up');
    expect(await inGuest('head -c 8 /dev/vdb')).toBe('written\n');
  });

  test('a session suggests start only if the guest does not answer', async () => {
    expect((await paddock(['ssh', 'a', 'exit 255'], 255)).stderr).not.toContain('start a');
    // This command stops its own server, so it never ends.
    const stopper = lab.start(['exec', 'a', '--', 'sudo', 'sh', '-c', 'kill -STOP $(pidof dropbear sshd)'], { cwd });
    onTestFinished(() => void stopper.child.kill());
    await expect
      .poll(() => lab.run(['ssh', 'a', 'true'], { cwd, timeoutMs: 400_000 }), { timeout: 400_000, interval: 1000 })
      .toMatchObject({ exit: 255, stderr: expect.stringContaining('start a') });
  });
});
