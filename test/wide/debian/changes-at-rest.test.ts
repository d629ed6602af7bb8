/** @module-tag root */
import { onTestFinished, test } from 'vitest';
import { expectNoChangesAtRest } from '../../lab/guest/changes.ts';
import { openDebianLab } from '../../lab/images/debian-template.ts';

test('a Debian guest at rest has no changes', { timeout: 60 * 60_000 }, async () => {
  const lab = await openDebianLab({ checkUnits: true });
  onTestFinished(() => lab.close());
  await expectNoChangesAtRest(lab);
});
