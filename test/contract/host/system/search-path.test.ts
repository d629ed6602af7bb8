import { expect, test } from 'vitest';
import { createHostPackages } from '../../../../src/host/system/packages.ts';
import { createGuest } from '../../../../src/host/ssh/guest.ts';
import { createPrograms, searchPath } from '../../../../src/host/system/exec.ts';
import type { GuestDependencies } from '../../../../src/host/ssh/exec.ts';

test('searches absolute PATH entries first, then the standard directories, without duplicates', () => {
  const directories = searchPath('/opt/own:relative:.::/usr/sbin').split(':');
  expect(directories.slice(0, 2)).toEqual(['/opt/own', '/usr/sbin']);
  expect(directories).toEqual(expect.arrayContaining(['/usr/bin', '/bin', '/sbin', '/usr/libexec']));
  expect(directories.filter((directory) => directory === '/usr/sbin')).toHaveLength(1);
  expect(directories.every((directory) => directory.startsWith('/'))).toBe(true);
});

test('finds and runs programs in standard directories that PATH omits', async () => {
  const before = process.env['PATH'];
  process.env['PATH'] = '/nonexistent';
  try {
    const programs = createPrograms();
    const request = { executable: 'sh', arguments: ['-c', 'exit 3'] };
    expect(await programs.run({ ...request, timeoutMs: 5000, accept: [3] })).toMatchObject({ ok: true });
    expect(await programs.attach({ ...request, signal: new AbortController().signal })).toEqual({
      ok: true,
      value: 3,
    });
    const packages = createHostPackages({
      ...{ programs, searchPath: searchPath(process.env['PATH']), arch: 'amd64', isRoot: true },
    });
    const missing = packages.missing([{ tool: 'ssh-keygen', packages: ['x'], purpose: 'machines' }]).length;
    // The two checks are independent and must agree.
    const reached = createGuest({ programs } as unknown as GuestDependencies).requireTools();
    const lacks = reached.ok ? [] : reached.failures.flatMap((each) => ('tool' in each ? [each.tool] : []));
    expect(lacks.includes('ssh-keygen')).toBe(missing > 0);
  } finally {
    process.env['PATH'] = before;
  }
});
