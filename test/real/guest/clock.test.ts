/** @module-tag network-namespace */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, test } from 'vitest';
import { clockCommands, clockProject, expectClockOffset } from '../../lab/guest/lagging-clock.ts';
import { type Lab, openLab } from '../../lab/open-lab.ts';
import { withRealQemu } from '../../lab/with-real-qemu.ts';

let lab: Lab;

withRealQemu(() => {
  beforeAll(async () => {
    lab = openLab({ manifest: clockProject['paddock.yml'], isolateNetwork: true }).with({ timeoutMs: 400_000 });
    for (const [name, text] of Object.entries(clockProject)) writeFileSync(join(lab.folder, name), text);
    await lab.check('up');
  });
  afterAll(() => lab.close());

  test.each(clockCommands)('%s advances a clock that is behind', (command) =>
    expectClockOffset(lab, [command], { before: -8, after: 0 }),
  );

  test('simultaneous commands advance it once', () =>
    expectClockOffset(lab, Array(3).fill('provision --script time.sh'), { before: -8, after: 0 }));

  test('a clock that is ahead stays', () =>
    expectClockOffset(lab, ['ansible-playbook site.yml'], { before: 8, after: 8 }));

  test('a kept clock stays', async () => {
    await lab.check('suspend');
    await lab.check('resume --keep-clock');
    for (const command of ['provision --step shell', 'ansible-playbook site.yml'])
      await expectClockOffset(lab, [command], { before: -8, after: -8 });
  });
});
