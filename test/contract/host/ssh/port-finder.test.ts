import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { execa } from 'execa';
import { expect, onTestFinished, test } from 'vitest';
import { temporaryDirectory } from '../../../fakes/temporary-directory.ts';

test("a control node's proxy command passes a partial block on, although dd would hold it", async () => {
  const folder = temporaryDirectory('paddock-connect-');
  const install =
    '. qemu/guest/set-up-control.sh; write_file() { printf %s "$4" >"$1"; }; install_port_finder "$0" 0 db';
  await execa('sh', ['-c', install, folder]);
  writeFileSync(join(folder, 'dd'), '#!/bin/sh\nexec tail -c 65536\n', { mode: 0o755 });
  const server = createServer((socket) => socket.pipe(socket)).listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  const proxy = execa('bash', [join(folder, 'paddock_connect'), 'dba', '127.0.0.1', String(server.address().port)], {
    env: { PATH: `${folder}:${process.env.PATH}` },
    reject: false,
  });
  onTestFinished(() => {
    proxy.stdin.end();
    proxy.kill();
  });
  const bytes = Buffer.from([0, 255, 48]);
  proxy.stdin.write(bytes);
  expect(await once(proxy.stdout, 'data')).toEqual([bytes]);
});
