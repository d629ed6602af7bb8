/** @module-tag root */
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import {
  copyManifest,
  expectNoSecondRead,
  expectStreamed,
  watchUsage,
  writeRandomFile,
} from '../../lab/provision/large-copy.ts';
import { remoteCli } from '../../lab/remote/remote-cli.ts';
import { openRemoteHosts } from '../../lab/remote/remote-hosts.ts';

const timeoutMs = 60 * 60_000;

test('a file of 4 GiB streams through the server of a remote lab', { timeout: timeoutMs }, async () => {
  const hosts = await openRemoteHosts();
  onTestFinished(() => hosts.close());
  const lab = remoteCli(() => hosts);
  const checksum = writeRandomFile(join(hosts.project, 'large'), '4G');
  hosts.write('paddock.yml', copyManifest('name: file, copy: large, to: /srv/large'));

  const up = await watchUsage(lab.start('up --remote server', { timeoutMs }), () =>
    hosts.workers().map(({ pid }) => pid),
  );
  expectStreamed('4 GiB in a remote lab', up);
  expect(up.stderr).toContain('step file: uploaded 4');
  expect(await lab.guest('box', 'md5sum </srv/large', { timeoutMs })).toBe(checksum);
  expect(hosts.onServer("find . -path '*/.transfers/*'")).toBe('');
  await expectNoSecondRead(lab);
});
