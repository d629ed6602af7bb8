import { expect, test } from 'vitest';
import { describeFieldChange } from '../../../../src/core/errors/hints.ts';

test("a changed share shows only the changed fields, with the manifest's names", () => {
  const from = { host: '/shop', guest: '/src', readonly: false, watch: true };
  const to = { readonly: false, guest: '/src', host: '/shop', guestDirs: ['target'] };
  expect(describeFieldChange({ path: 'vm_shares[/src]', from, to })).toBe(
    'vm_shares[/src] { guest_dirs: none, watch: true } → { guest_dirs: target, watch: none }',
  );
});
