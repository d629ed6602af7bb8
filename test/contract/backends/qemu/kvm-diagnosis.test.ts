import { chmodSync, chownSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { diagnoseKvm } from '../../../../src/backends/qemu/host/kvm.ts';
import { fileTree } from '../../../fakes/file-tree.ts';

const cpu = (flags: string) => ({ 'proc/cpuinfo': `processor\t: 0\nflags\t\t: fpu ${flags} lm\nbugs\t\t:\n` });
const [intel, amd] = [cpu('vmx'), cpu('svm')];
const driver = { 'proc/misc': '232 kvm\n200 tun\n' };
const device = { 'dev/kvm': '' };
const wsl = { 'proc/sys/kernel/osrelease': '6.6.87.2-microsoft-standard-WSL2\n' };
const virtualBoxInstalled = { 'sys/module/vboxdrv/refcnt': '2\n', 'proc/70/comm': 'VBoxSVC\n' };
const virtualBox = { ...virtualBoxInstalled, 'proc/71/comm': 'VBoxHeadless\n' };
const conf = 'etc/modprobe.d/vbox.conf';
const packaged = { 'usr/lib/modprobe.d/vbox.conf': 'blacklist kvm_amd\n' };

test.each([
  ['a blacklist', { ...intel, [conf]: 'blacklist kvm\nblacklist kvm-intel\n' }, 'blacklisted', `/${conf} `],
  ['a blacklist, with a static device', { ...amd, ...device, ...packaged }, 'blacklisted', '/usr/lib/modprobe.d/'],
  ['an install line', { ...amd, [conf]: 'install kvm /bin/false\n' }, 'blacklisted', `/${conf} `],
  [
    'a kernel parameter',
    { ...amd, 'proc/cmdline': 'ro modprobe.blacklist=a,kvm_amd\n' },
    'blacklisted',
    'command line',
  ],
  ['a blacklist and VirtualBox', { ...amd, ...virtualBox, ...packaged }, 'blacklisted', 'kvm_amd'],
  ['a hidden blacklist', { ...amd, ...packaged, [conf]: '# blacklist kvm_amd\n' }, 'not_loaded', 'kvm_amd'],
  ["another vendor's blacklist", { ...intel, ...packaged }, 'not_loaded', 'kvm_intel'],
  ['a backup file', { ...amd, [`${conf}.bak`]: 'blacklist kvm_amd\n' }, 'not_loaded', 'kvm_amd'],
  ['VirtualBox without the driver', { ...intel, ...virtualBox }, 'virtualbox', 'VirtualBox'],
  ['VirtualBox with the driver', { ...intel, ...driver, ...device, ...virtualBox }, 'virtualbox', 'VirtualBox'],
  ['an idle VirtualBox', { ...intel, ...driver, ...device, ...virtualBoxInstalled }, 'probe_failed', 'symptom'],
  ['WSL2 without nesting', { ...cpu('hypervisor'), ...wsl }, 'wsl', 'WSL2'],
  ['WSL2 with nesting', { ...cpu('hypervisor vmx'), ...wsl }, 'not_loaded', 'kvm_intel'],
  ['a VM without nesting', { ...cpu('hypervisor'), ...packaged }, 'nested', 'VM'],
  ['a firmware setting', cpu('sse2'), 'absent', 'CPU'],
  ['a container', { ...intel, ...driver }, 'not_passed', 'driver'],
  ['an arm64 host with the driver', { ...driver, ...device }, 'probe_failed', 'symptom'],
])('recognizes %s', (_, files, problem, evidence) => {
  expect(diagnoseKvm('symptom', fileTree(files))).toEqual({ problem, detail: expect.stringContaining(evidence) });
});

test.for([
  [0o660, 104, 'denied'],
  [0o600, 104, 'no_group'],
  [0o660, 0, 'no_group'],
] as const)('joining the group is advised only if that helps: %j', { tags: ['root'] }, ([mode, gid, problem]) => {
  const root = fileTree({ ...intel, ...driver, ...device });
  chownSync(join(root, 'dev/kvm'), 0, gid);
  chmodSync(join(root, 'dev/kvm'), mode);
  expect(diagnoseKvm('symptom', root, 'EACCES').problem).toBe(problem);
});
