import { expect, test } from 'vitest';
import { describeFailure } from '../../src/core/errors/catalog.ts';
import type { OperationReport } from '../../src/core/report/reports.ts';
import type { Result } from '../../src/core/errors/result.ts';
import { converge } from '../../src/engine/converge/converge.ts';
import type { EnginePorts } from '../../src/engine/runtime/ports.ts';
import { byTier } from '../setup/tiers.ts';
import { bringUp, type Lab, lab, oneNode, reasonsOf, upRequest } from '../unit/engine/lab.ts';
import { cloneLab } from './model/clone-lab.ts';
import { killedLabs } from './model/killed-labs.ts';

const manifest = oneNode.replace('persistent: true }', 'persistent: true }, { path: /log, size: 1GiB }');

const commands = {
  up: (ports: EnginePorts) => converge(ports, upRequest(manifest)),
  recreate: (ports: EnginePorts) => converge(ports, upRequest(manifest, { command: 'recreate', scope: ['meta'] })),
};

/** The instance directories that a killed recreate left behind. */
function instanceDirectories({ host }: Lab): readonly string[] {
  return [...new Set([...host.files.keys()].flatMap((file) => /^.*\/nodes\/[^/]+\//u.exec(file)?.[0] ?? []))];
}

function nextOf(refused: Result<unknown>): readonly string[] {
  return refused.ok ? [] : refused.failures.flatMap((each) => describeFailure(each).next.map(([name]) => name ?? ''));
}

/** Simulates a host crash after which the user deleted files to free space. */
function deleteDirectory(left: Lab, folder: string): Lab {
  const it = cloneLab(left, 3);
  it.host.vms.clear();
  for (const file of [...it.host.files.keys()]) if (file.startsWith(folder)) it.host.files.delete(file);
  return it;
}

async function followAdvice(it: Lab, first: keyof typeof commands, name: string): Promise<Result<OperationReport>> {
  const ended = await commands[first](it.ports);
  if (ended.ok) return ended;
  expect(new Set(nextOf(ended)), `${name}: ${reasonsOf(ended).join()}`).toEqual(new Set(['recreate']));
  return commands.recreate(it.ports);
}

test('the suggested commands recover a killed recreate whose instance files were deleted', async () => {
  const begun = lab();
  await bringUp(begun, manifest);
  const diskOf = ({ store }: Lab): unknown =>
    store.history.at(-1)?.nodes['meta']?.disks.find((resource) => resource.disk === 'data')?.diskUuid;
  let tried = 0;
  for await (const { killed: left, label } of killedLabs(begun, commands.recreate, { stride: 11 })) {
    const ways = instanceDirectories(left).flatMap((folder) =>
      (['up', 'recreate'] as const).map((first) => ({ folder, first })),
    );
    for (const { folder, first } of ways) {
      const it = deleteDirectory(left, folder);
      const name = `${label}, without ${folder}, ${first}`;
      expect(await followAdvice(it, first, name), name).toMatchObject({ ok: true, value: { status: 'complete' } });
      expect(diskOf(it), name).toBe(diskOf(begun));
    }
    tried += ways.length;
  }
  expect(tried).toBeGreaterThan(byTier({ quick: 10, release: 30 }));
});
