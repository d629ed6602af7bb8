import { afterEach, expect, test, vi } from 'vitest';
import { convert, vagrantfile } from './convert.ts';

afterEach(() => {
  vi.restoreAllMocks();
});

test.each([
  ['rockylinux/9', [{ copy: './', to: '/vagrant' }], ['synced_folder /vagrant:0']],
  ['almalinux/9', [{ copy: './', to: '/vagrant' }], ['synced_folder /vagrant:0']],
  ['debian/bookworm64', [], []],
])('on macOS, /vagrant of %s is a copy only if the image lacks 9p', async (box, expected, expectedDifferences) => {
  vi.spyOn(process, 'platform', 'get').mockReturnValue('darwin');
  const { vars, steps, differences } = await convert('', { Vagrantfile: vagrantfile('', box) });
  expect([steps, differences]).toMatchObject([expected, expectedDifferences]);
  expect('vm_shares' in vars).toBe(expected.length === 0);
});
