// The commands that describe a node list its shares and forwarded ports.
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { planDocumentSchema } from '../../../../src/core/report/schemas.ts';
import { oneNode } from '../../engine/lab.ts';
import { modelCli } from '../model-cli.ts';
import { createTestDirectory, runInProcess } from '../run-in-process.ts';
import { succeed } from '../snapshot-lab.ts';

const manifest = (host) =>
  `${oneNode}      vm_ports: ["28080:8080"]\n      vm_shares: [{ host: ${host}, guest: /src }]\n`;

test('plan and validate list the ports and shares of a new node', async () => {
  const home = createTestDirectory();
  writeFileSync(join(home, 'paddock.yml'), manifest('./src'));
  mkdirSync(join(home, 'src'));
  const [port, share] = ['127.0.0.1:28080:8080', { host: `${home}/src`, guest: '/src', readonly: true }];
  const plan = planDocumentSchema.parse(JSON.parse((await runInProcess(['plan', '--json'], home)).stdout));
  expect(plan.nodes).toMatchObject([{ ports: [port], shares: [share] }]);
  for (const command of ['plan', 'validate']) {
    const { stdout } = await runInProcess([command], home);
    for (const value of [port, share.host]) expect(stdout, command).toContain(value);
  }
});

test('plan and status list the shares of an existing node', async () => {
  const cli = modelCli();
  cli.host.files.set('/work/src', 'folder');
  cli.manifests.set('paddock.yml', manifest('/work/src'));
  await succeed(cli, 'up');
  const shares = [{ host: '/work/src', guest: '/src', readonly: true }];
  for (const command of ['plan', 'status']) expect((await succeed(cli, command)).nodes).toMatchObject([{ shares }]);
});
