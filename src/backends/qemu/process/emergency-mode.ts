// Shuts down a guest in emergency mode, in which no service handles the power button.
import { PassThrough, Readable } from 'node:stream';
import { readBootProgress } from '../../../core/guest/boot-console.ts';
import type { VmTarget } from '../../../ports/backend.ts';
import { readLogTail } from '../../process/runtime-files.ts';
import { qemuRootShell } from './root-shell.ts';

const timeoutMs = 30_000;

export function isInEmergencyMode({ logs }: VmTarget): boolean {
  const log = logs === undefined ? null : readLogTail(logs.serial);
  return readBootProgress(log ?? '').deadEnd?.kind === 'emergency_mode';
}

/** Reports no result, because only the exit of the VM proves a shutdown. */
export async function powerOffInRootShell(target: VmTarget): Promise<void> {
  const input = Readable.from([Buffer.from('systemctl --no-block poweroff\n')]);
  const shell = qemuRootShell({ input, output: new PassThrough().resume() });
  await shell.open(target, { kind: 'script' }, AbortSignal.timeout(timeoutMs));
}
