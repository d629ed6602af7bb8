/** @module-tag root */
// The server of a remote lab downloads a self-hosted image from its own loopback interface.
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { remoteCli } from '../../lab/remote/remote-cli.ts';
import { openRemoteHosts, type RemoteHosts } from '../../lab/remote/remote-hosts.ts';
import { oneNode } from '../../lab/two-nodes.ts';

let hosts: RemoteHosts;
const { check, json } = remoteCli(() => hosts);

beforeAll(async () => {
  hosts = await openRemoteHosts();
});
afterAll(() => hosts.close());

test("image pull and up take the URL from the client's manifest, and the server stores no credentials", async () => {
  // The server's cache already holds the mini image, so the hosted copy must differ from it.
  const digest = hosts
    .onServer(`mkdir www && cd www
      cat ../.cache/paddock/images/sha256-$(grep -o '[0-9a-f]\\{64\\}' ../.cache/paddock/images/local-mini.amd64.json | head -1).qcow2 >golden.qcow2
      qemu-img resize -q golden.qcow2 +1M
      python3 -m http.server --bind 127.0.0.1 8000 </dev/null >/dev/null 2>&1 &
      curl -sSI --retry 30 --retry-delay 1 --retry-connrefused http://127.0.0.1:8000/ >/dev/null 2>&1
      sha256sum golden.qcow2`)
    .slice(0, 64);
  const image = `{ url: "http://127.0.0.1:8000/golden.qcow2?signature=hidden-4711", sha256: ${digest} }`;
  hosts.write('paddock.yml', oneNode.replace('local-mini', image));
  const alias = `sha256:${digest}`;
  expect((await json(`image pull ${alias} --remote server`)).images).toMatchObject([{ alias }]);
  await check(`image rm ${alias} --remote server`);

  await check('up --remote server --no-wait');
  expect(hosts.vms().map(({ name }) => name)).toEqual(['meta']);
  expect((await json('image list')).images).toContainEqual(expect.objectContaining({ alias }));
  expect(hosts.onServer('grep -rlF -D skip hidden-4711 . || true')).toBe('');
});

test('image import uploads a compressed file, and the server decompresses it', async () => {
  const disk = Buffer.alloc(2 ** 22);
  disk.writeUInt16BE(0x55aa, 510);
  const packed = execFileSync('xz', { input: disk });
  hosts.write('Small.raw.xz', packed);
  const checksum = createHash('sha256').update(packed).digest('hex');
  const { image } = await json(`image import Small.raw.xz --sha256 ${checksum} --remote server`);
  expect(image).toMatchObject({ alias: 'local-small', virtualSizeBytes: disk.length });
  expect(hosts.onServer('ls -A .cache/paddock/images')).toContain('local-small.amd64.json');
  expect(hosts.onServer('find . -name "*.xz" -o -name ".incoming-*"')).toBe('');
});
