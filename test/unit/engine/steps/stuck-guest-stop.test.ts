import { expect, test, vi } from 'vitest';
import { fail, failure } from '../../../../src/core/errors/result.ts';
import { relaunchLine } from '../../../../src/core/guest/boot-console.ts';
import { converge } from '../../../../src/engine/converge/converge.ts';
import { oneNode, startedLab, upRequest, valueOf } from '../lab.ts';

const noDevice = 'No bootable device.';
const kernel = '[    0.000000] Linux version 6.12';

test.each([
  { lines: [noDevice], skipsShutdown: true },
  { lines: ['Shell>'], skipsShutdown: true },
  { lines: ['grub rescue>'], skipsShutdown: true },
  { lines: [noDevice], answers: true, skipsShutdown: false },
  { lines: [], skipsShutdown: false },
  { lines: [noDevice, relaunchLine], skipsShutdown: false },
  { lines: [kernel, noDevice], skipsShutdown: false },
  { lines: ['grub>', 'grub> boot'], skipsShutdown: false },
  { lines: [kernel, 'You are in emergency mode'], skipsShutdown: false },
])('recreate waits for a shutdown unless no kernel has run: %j', async ({ lines, answers, skipsShutdown }) => {
  const it = await startedLab(oneNode);
  const { guest, hypervisor } = it.ports;
  vi.spyOn(hypervisor, 'watchConsole').mockResolvedValue(['SeaBIOS (version 1.16.2)', ...lines, ''].join('\r\n'));
  const silence = failure('guest_not_ready', { node: 'meta', waitedMs: 0, lastError: 'timed out' });
  if (!answers) vi.spyOn(guest, 'check').mockResolvedValue(fail(silence));
  const stop = vi.spyOn(hypervisor, 'stop');
  expect(valueOf(await converge(it.ports, upRequest(oneNode, { command: 'recreate' }))).status).toBe('complete');
  expect(stop.mock.calls.map(([, , options]) => options)).toMatchObject([{ skipsShutdown }]);
});
