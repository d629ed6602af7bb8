import { createHash } from 'node:crypto';
import { diskSerial } from '../../../src/core/spec/devices.ts';

/** A root script that mounts a data disk if necessary, formatting it first if it is blank. */
export function mountData(disk: string): string {
  const serial = diskSerial(disk, (text) => createHash('sha256').update(text).digest('hex'));
  return [
    'PATH=$PATH:/usr/sbin:/sbin',
    `if ! grep -q ' /${disk} ' /proc/mounts; then`,
    `device=/dev/$(basename "$(dirname "$(grep -l '^${serial}' /sys/block/*/serial)")")`,
    `blkid "$device" >/dev/null || mkfs.ext4 -q "$device"`,
    `mkdir -p /${disk} && mount "$device" /${disk}; fi`,
  ].join('\n');
}
