import { expect } from 'vitest';
import { twoNodes } from '../engine/lab.ts';
import { cliAfter, type ModelCli } from './model-cli.ts';
import { modelLabHome } from '../../fakes/model-paths.ts';

/** Runs the commands and expects each to succeed. */
export async function runSuccessfully(cli: ModelCli, ...lines: readonly string[]): Promise<void> {
  for (const each of lines) expect(await cli.run(each), each).toMatchObject({ exit: 0 });
}

/** Creates two nodes, destroys the first, and returns the file of its retained disk. */
export async function labWithRetainedDisk(): Promise<{ readonly cli: ModelCli; readonly file: string }> {
  const cli = await cliAfter(twoNodes, 'up', 'destroy meta --yes');
  return { cli, file: `${modelLabHome}/${cli.state()?.retained[0]?.file ?? ''}` };
}

/** Adds an older retained disk for the same path. */
export async function addOlderRetainedDisk(cli: ModelCli): Promise<string> {
  const state = cli.state();
  const [kept] = state?.retained ?? [];
  const diskUuid = kept.diskUuid.replace(/^.{8}/u, 'aaaaaaaa') as typeof kept.diskUuid;
  const older = { ...kept, diskUuid, file: `disks/${diskUuid}.qcow2`, retainedAt: '2025-01-01T00:00:00.000Z' as never };
  const next = { ...state, version: state.version + 1, retained: [older, kept] };
  expect(await cli.store.commit(state, next)).toMatchObject({ ok: true });
  cli.host.files.set(`${modelLabHome}/${older.file}`, cli.host.files.get(`${modelLabHome}/${kept.file}`) ?? '');
  return older.file;
}
