import { once } from 'node:events';
import { readdirSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, onTestFinished, test } from 'vitest';
import { openLab } from '../../../lab/open-lab.ts';
import { oneNode } from '../../../lab/two-nodes.ts';
import { withRealQemu } from '../../../lab/with-real-qemu.ts';

/** Well above the timeout of an ordinary probe, and half of that of a login. */
const busyMs = 10_000;

withRealQemu(() => {
  test('parallel commands wait their turn at a busy monitor, and report no hung VM', async () => {
    const lab = openLab({ manifest: oneNode });
    onTestFinished(() => lab.close());
    await lab.check('up');
    const runtime = join(lab.folder, 'run');
    const [probe] = readdirSync(runtime, { recursive: true }).filter((name) => name.endsWith('.probe'));
    // The monitor serves one client at a time. This client stands for a long queue, which only a loaded host has.
    const client = connect(join(runtime, probe));
    await once(client, 'data');
    const names = Array.from({ length: 8 }, (_, index) => String(index));
    const commands = Promise.all(names.map((name) => lab.runGuest('meta', `printf ${name}`)));
    await sleep(busyMs);
    client.destroy();
    expect(await commands).toMatchObject(names.map((stdout) => ({ exit: 0, stdout, stderr: '' })));
  });
});
