import { readdirSync } from 'node:fs';
import { basename } from 'node:path';
import { execa } from 'execa';
import { expect, onTestFinished, test } from 'vitest';
import { paddock } from '../../contract/library/built-library.ts';
import { checkout } from '../../lab/checkout.ts';
import { killedOwner, ownerOutput } from '../../lab/processes/lab-owner.ts';
import { openLab } from '../../lab/open-lab.ts';
import { oneNode } from '../../lab/two-nodes.ts';
import { until } from '../../lab/until.ts';

test('the labs of a killed process are purged, and the lab of a living process stays', async () => {
  const cli = openLab({ manifest: oneNode });
  onTestFinished(() => cli.close());
  const host = { cwd: cli.folder, env: { ...cli.env, TMPDIR: cli.folder } };
  const living = await paddock.openLab({ ...host, temporary: true, disposeOnExit: true });
  await living.up();
  const vms = cli.vms();

  const [program, ...args] = killedOwner(checkout, host);
  const { stdout, stderr } = await execa(program, args, { reject: false });
  expect(stdout, stderr).toBe(ownerOutput);
  await until('the end of the VMs', () => cli.vms().length === 1, 10_000);
  const directories = () => readdirSync(cli.folder).filter((name) => name.startsWith('paddock-temporary-'));
  await until('the purge', () => directories().length === 1);
  expect([cli.vms(), directories()]).toEqual([vms, [basename(living.home)]]);
  expect(await living.node('meta').exec(['true'])).toMatchObject({ exitCode: 0 });
  await living.dispose();
});
