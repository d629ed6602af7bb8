import { expect, onTestFinished, test } from 'vitest';
import { openDebianLab } from '../../lab/images/debian-template.ts';
import { withRealQemu } from '../../lab/with-real-qemu.ts';
import { debianSkipReason } from '../../lab/images/debian-image.ts';

const timeout = 40 * 60_000;
const restores = 5;

withRealQemu(() => {
  if (debianSkipReason !== null) {
    test.skip(debianSkipReason, () => undefined);
    return;
  }

  test('the restores of one snapshot give different random values', { timeout }, async () => {
    const lab = await openDebianLab();
    onTestFinished(() => lab.close());
    const guest = (script: string) => lab.guest('meta', script);
    const load = async (...words: string[]) =>
      expect((await lab.json(words)).nodes).toMatchObject([{ ready: true, warnings: [] }]);
    // The kernel reseeds by itself, often in its first two minutes and then once a minute. That must not hide a repeat.
    await guest('until [ "$(cut -d. -f1 /proc/uptime)" -ge 120 ]; do sleep 2; done');
    await lab.check('snapshot save s');
    const rounds: string[][] = [];
    for (let round = 0; round < restores; round += 1) {
      await load('snapshot', 'restore', 's', '--yes');
      // Other programs draw values too, which shifts a repeated sequence. Many separate reads reveal the overlap.
      const hex = await guest('dd if=/dev/urandom bs=8 count=500 status=none | od -An -v -w8 -tx8');
      rounds.push(hex.trim().split(/\s+/u));
    }
    expect(new Set(rounds.map(([first]) => first)).size).toBe(restores);
    expect(new Set(rounds.flat()).size).toBe(restores * 500);

    // Without /dev/snapshot, only the interpreter under test can reseed the kernel.
    await guest('sudo rm -f /dev/snapshot');
    const loadAgain = async () => {
      await lab.check('suspend');
      await load('resume');
    };
    await guest('sudo mv /usr/bin/python3 /usr/bin/python3.hidden');
    await loadAgain();
    await guest('sudo mv /usr/bin/python3.hidden /usr/bin/python3 && sudo rm /usr/bin/perl');
    await loadAgain();
  });
});
