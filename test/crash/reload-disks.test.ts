import { expect, test } from 'vitest';
import { runningLab } from '../unit/cli/snapshot-lab.ts';
import { killedClis } from './model/killed-clis.ts';

const manifest = (disks: string) =>
  `all:\n  vars: { vm_image: local-mini, vm_mem: 256MiB }\n  hosts:\n    10.10.10.10: { nodename: meta, vm_disks: [${disks}] }\n`;
const original = manifest('{ path: /data, size: 1GiB, persistent: true }, { name: osd, size: 1GiB, fs: none }');
const replaced = manifest('{ name: wal, size: 1GiB, fs: none }');

const attached = ({ host }) => [...host.vms.values()].flatMap(({ config }) => config.dataDisks);

test.each([
  ['detaches disks and is repeated', [], replaced, [replaced, original]],
  ['detaches disks and is reversed', [], replaced, [original]],
  ['reattaches disks and is repeated', [replaced], original, [original]],
  ['reattaches disks and is reversed', [replaced], original, [replaced, original]],
])('a killed reload that %s loses no disk', async (_name, before, killed, after) => {
  const begun = await runningLab(original);
  const disks = attached(begun);
  await reloadEach(begun, before, 'before the kill');
  begun.manifests.set('paddock.yml', killed);
  for await (const { cli, point } of killedClis(begun, 'reload', { stride: 7, minPoints: 20 })) {
    await reloadEach(cli, after, point);
    expect(attached(cli), point).toEqual(disks);
    const tracked = [...disks, ...cli.state().retained].map(({ file }) => file.split('/').at(-1));
    const files = [...cli.host.files.keys()].flatMap((file) => file.split('/disks/')[1] ?? []);
    expect(files.sort(), point).toEqual(tracked.sort());
  }
});

async function reloadEach(cli, manifests, point) {
  for (const text of manifests) {
    cli.manifests.set('paddock.yml', text);
    for (const line of ['reload', 'plan --exit-code']) expect(await cli.run(line), point).toMatchObject({ exit: 0 });
  }
}
