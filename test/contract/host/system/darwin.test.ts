import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, expect, test, vi } from 'vitest';
import { darwin, parseLsof, parsePs, parseVmStat } from '../../../../src/host/system/darwin.ts';
import * as platform from '../../../../src/host/system/platform.ts';
import { createHostResources } from '../../../../src/host/system/resources.ts';
import { useDarwinTools } from '../../../fakes/darwin-host.ts';
import { temporaryDirectory } from '../../../fakes/temporary-directory.ts';

beforeAll(() => {
  const system = vi.spyOn(platform, 'system', 'get').mockReturnValue(darwin);
  return () => system.mockRestore();
});

useDarwinTools();

function replaceTool(name: string, script: string) {
  const directory = temporaryDirectory('paddock-darwin-');
  writeFileSync(join(directory, name), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  vi.stubEnv('PATH', `${directory}:${process.env['PATH'] ?? ''}`);
}

test('parses padded ps columns and state flags', () => {
  const output =
    '  412 Ss   Fri Jan  2 00:00:05 1970     /bin/a -b\n99999 Z+   Sun Jan 11 00:00:00 1970     (a)\nps: no\n';
  expect(parsePs(output)).toEqual([
    { pid: 412, isZombie: false, startTime: '86405', command: '/bin/a -b' },
    { pid: 99999, isZombie: true, startTime: '864000', command: '(a)' },
  ]);
});

test.each([
  ['/M-CM-)tM-CM-)', '/été'],
  ['voilM-C\\240', 'voilà'],
  ['M-fM^WM-%', '日'],
  ['M-pM^_M^PM^N', '🐎'],
  ['/VM-Data/VM-1', '/VM-Data/VM-1'],
])('decodes the ps text %s', (printed, command) => {
  expect(parsePs(`1 S Fri Jan  2 00:00:05 1970 ${printed}`)).toMatchObject([{ command }]);
});

test('parses lsof fields and skips mapped files', () => {
  const output = 'p7\ncqemu\nftxt\na \ntREG\nn/lib\nf9\nau\ntREG\nD0x1000011\ni1152921500311879999\nn/\\xc3\\xa9\\tb\n';
  expect(parseLsof(output)).toEqual([
    {
      pid: 7,
      program: 'qemu',
      isWritable: true,
      type: 'REG',
      dev: 0x1000011n,
      ino: 1152921500311879999n,
      name: '/é\tb',
    },
  ]);
});

test('counts reclaimable pages at the reported page size', () => {
  const pages = 'Pages free:   1.\nPages active:   20.\nPages inactive:   300.\nPages speculative:   4000.\n';
  expect(parseVmStat(`Mach Virtual Memory Statistics: (page size of 16384 bytes)\n${pages}`)).toBe(4301 * 16384);
  expect(parseVmStat(pages)).toBeNull();
});

test.each([
  ['ps', 'exit 1'],
  ['ps', 'echo unexpected'],
  ['ps', 'echo "1 Z Fri Jan  2 00:00:05 1970 a"; kill -KILL $$'],
  ['sysctl', 'echo unknown oid'],
])('a broken %s (%s) does not prove that a process has exited', (tool, script) => {
  const recorded = darwin.createProcesses().self();
  replaceTool(tool, script);
  expect(darwin.createProcesses().checkLiveness(recorded)).toBe('unverifiable');
});

test('a reboot is proof of an exit only if the machine is known', () => {
  const recorded = darwin.createProcesses().self();
  replaceTool('sysctl', 'echo 00000000-AAAA-4000-8000-000000000001');
  expect(darwin.createProcesses().checkLiveness(recorded)).toBe('gone');
  replaceTool('ioreg', 'exit 1');
  expect(darwin.createProcesses().checkLiveness(recorded)).toBe('unverifiable');
});

test.each([
  ['*', 'taken'],
  ['[::ffff:127.0.0.1]', 'taken'],
  ['192.0.2.1', null],
  ['[::1]', null],
])('checks a port that can be bound although %s has a listener', async (address, problem) => {
  const resources = createHostResources();
  const port = await resources.freeLoopbackPort([]);
  if (!port.ok) throw new Error('no free port');
  replaceTool('lsof', `printf 'p7\\ncnginx\\nf3\\nn${address}:${port.value}\\n'`);
  expect(await resources.checkPort('127.0.0.1', port.value)).toBe(problem);
});
