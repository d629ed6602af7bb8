/** @module-tag root */
// The virtual hardware and the boot chain of Apple silicon, through the macOS adapter. TCG takes the place of HVF.
// The lab itself asserts after each boot that no unit has failed.
import { chownSync, readFileSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import profile from '../../qemu/machine-profiles/arm64.json' with { type: 'json' };
import { darwinEnvironment } from '../fakes/darwin-host.ts';
import { rootShell } from '../lab/commands.ts';
import { openStockLab } from '../lab/images/stock-lab.ts';
import type { Lab } from '../lab/open-lab.ts';
import { installQemuWrapper } from '../lab/qemu/wrapper.ts';
import { bootId, createSharedDirectory, expectWorkingShare, manifestWith9p } from '../lab/shares/9p-scenario.ts';

const timeout = 60 * 60_000;
const trim = { trim: true };
const manifest = manifestWith9p({
  vm_image: 'local-stock',
  vm_arch: 'arm64',
  vm_cpu: 2,
  vm_mem: '2GiB',
  vm_disk: '8GiB',
  vm_shares: [{ host: 'src', guest: '/src', readonly: false }],
});

/** Under HVF, QEMU chooses GICv2 for up to eight CPUs. Its build for macOS has no virtio-mem. */
const macQemu = ({ real }) => `#!/bin/bash
if [[ "$*" = *'-qmp stdio' ]]; then '${real}' "$@" | sed 's/virtio-mem-pci/absent/g'; exit; fi
exec '${real}' "\${@/${profile.machineOptions.tcg}/${profile.machineOptions.hvf},gic-version=2}"
`;

describe("an arm64 node with a Mac's virtual hardware", { timeout }, () => {
  let stock: Lab;
  let lab: Lab;
  let accessLog: string;

  beforeAll(async () => {
    stock = await openStockLab({ manifest, variant: 'arm64', ordinaryUser: true, qemu11: true });
    const darwin = darwinEnvironment(stock.folder);
    const { bin } = installQemuWrapper(stock, 'mac', macQemu, 'qemu-system-aarch64');
    lab = stock.with({ env: { ...darwin.env, PATH: `${bin}:${darwin.env.PATH}` } });
    accessLog = darwin.accessLog;
    chownSync(accessLog, lab.uid, lab.gid);
    createSharedDirectory(lab);
    await lab.check('up');
  }, timeout);
  afterAll(() => stock.close());

  async function expectMacHardware() {
    const interrupts = await lab.guest('meta', 'cat /proc/interrupts');
    expect(interrupts).toMatch(/ GIC-0 .* arch_timer$/mu);
    expect(interrupts).toMatch(/GICv2m.* virtio\d+-req/u);
    expect(interrupts).not.toMatch(/GICv3|ITS/u);
    // 0x0018 is the device ID of virtio-mem.
    expect(await lab.guest('meta', 'cat /sys/bus/virtio/devices/*/device')).not.toContain('0x0018');
  }

  test('has GICv2, and has booted through GRUB and cloud-init', async () => {
    await expectMacHardware();
    expect(await lab.guest('meta', 'cat /proc/cmdline')).toMatch(/^BOOT_IMAGE=/u);
    expect(await lab.guest('meta', 'cloud-init status', rootShell)).toBe('status: done');
    expect(await lab.guest('meta', 'cat built', trim)).toBe('one');
  });

  test('exec passes the output and the exit status', async () => {
    const result = await lab.run(['exec', 'meta', '--', 'sh', '-c', 'uname -m; nproc; exit 7']);
    expect(result).toMatchObject({ exit: 7, stdout: 'aarch64\n2\n' });
  });

  test('a share uses 9p, and carries writes in both directions', async () => {
    expect(await lab.guest('meta', 'findmnt -no FSTYPE /src', trim)).toBe('9p');
    await expectWorkingShare(lab, 'up');
  });

  test('restart boots the same hardware again, and mounts the share', async () => {
    const firstBoot = await bootId(lab);
    await lab.check('restart');
    expect(await bootId(lab)).not.toBe(firstBoot);
    await expectMacHardware();
    await expectWorkingShare(lab, 'restart');
    expect(readFileSync(accessLog, 'utf8')).toBe('');
  });
});
