import { mkdirSync, readFileSync, statSync, utimesSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { describe, expect, it } from 'vitest';
import { cachePaths } from '../../../../src/core/image/records.ts';
import { keepVerified, verifyImage } from '../../../../src/host/images/cache.ts';
import { pruneBases, storeBase } from '../../../../src/host/images/lab-copies.ts';
import { createIdentifiers } from '../../../../src/host/system/clock-ids.ts';
import { temporaryDirectory } from '../../../fakes/temporary-directory.ts';

const digest = `sha256:${createIdentifiers().sha256('image')}`;
const damaged = { ok: false, failures: [{ reason: 'image_damaged' }] };
/** File times advance only with the kernel's tick. */
const nextTick = () => sleep(20);

async function verifiedImage() {
  const folder = temporaryDirectory('paddock-verified-');
  for (const name of ['images', 'lab']) mkdirSync(join(folder, name));
  const file = join(folder, cachePaths.image(digest));
  writeFileSync(file, 'image');
  utimesSync(file, 1, 1);
  const verify = () => verifyImage({ folder, recipes: 'qemu/images', hostArch: 'amd64' }, { alias: 'x', file, digest });
  expect((await verify()).ok).toBe(true);
  await nextTick();
  return { file, verify, layout: { cache: folder, absolute: (path) => join(folder, 'lab', path) } };
}

describe("an image's verification record", () => {
  it('stays current when a lab links and releases the image', async () => {
    const { file, layout } = await verifiedImage();
    const recorded = () => BigInt(JSON.parse(readFileSync(join(layout.cache, cachePaths.verified(digest)))).ctimeNs);
    await storeBase(layout, digest, file);
    expect(statSync(file, { bigint: true })).toMatchObject({ nlink: 2n, ctimeNs: recorded() });
    await nextTick();
    await pruneBases(layout, []);
    expect(statSync(file, { bigint: true })).toMatchObject({ nlink: 1n, ctimeNs: recorded() });
  });

  it('stays current when the nodes of a copy link the image at the same time', async () => {
    const { file, layout } = await verifiedImage();
    const stored = await Promise.all(Array.from({ length: 20 }, () => storeBase(layout, digest, file)));
    expect(stored.filter(({ ok }) => !ok)).toEqual([]);
    const { ctimeNs } = JSON.parse(readFileSync(join(layout.cache, cachePaths.verified(digest))));
    expect(statSync(file, { bigint: true })).toMatchObject({ nlink: 2n, ctimeNs: BigInt(ctimeNs) });
  });

  it('does not hide an earlier change that kept the size and mtime', async () => {
    const { file, layout, verify } = await verifiedImage();
    writeFileSync(file, 'other');
    utimesSync(file, 1, 1);
    await nextTick();
    await storeBase(layout, digest, file);
    expect(await verify()).toMatchObject(damaged);
  });

  it('does not hide a concurrent write', async () => {
    const { file, layout, verify } = await verifiedImage();
    await keepVerified(layout.cache, digest, async () => writeFileSync(file, 'other'));
    expect(await verify()).toMatchObject(damaged);
  });
});
