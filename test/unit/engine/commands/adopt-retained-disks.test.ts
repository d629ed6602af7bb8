import { expect, test } from 'vitest';
import { adopt } from '../../../../src/engine/commands/state/adopt.ts';
import { converge } from '../../../../src/engine/commands/nodes/apply.ts';
import { destroy } from '../../../../src/engine/commands/nodes/destroy.ts';
import { status } from '../../../../src/engine/commands/state/status.ts';
import { bringUp, lab, lastState, oneNode, reasonsOf, startedLab, stateRequest, upRequest, valueOf } from '../lab.ts';
import { withDocuments } from '../with-documents.ts';

const { signal } = new AbortController();
const yes = { yes: true, dryRun: false, signal };

test('rebuilt state keeps a disk that was marked persistent after its creation', async () => {
  const made = lab();
  const nonPersistent = oneNode.replace(', persistent: true', '');
  expect(nonPersistent).not.toBe(oneNode);
  await bringUp(made, nonPersistent);
  await bringUp(made, oneNode);
  const fixture = withDocuments(made, []);
  valueOf(await adopt(fixture.ports, yes));
  valueOf(await destroy(fixture.ports, stateRequest()));
  expect(lastState(fixture)?.retained).toMatchObject([{ node: 'meta', disk: 'data' }]);
});

test('an orphaned retained disk is reported and is never replaced by an empty disk', async () => {
  const made = await startedLab(oneNode);
  valueOf(await destroy(made.ports, stateRequest()));
  const fixture = withDocuments(made, []);
  const [disk] = valueOf(await status(fixture.ports, { scope: null })).unregisteredDisks;
  expect(disk?.of).toEqual({ node: 'meta', disk: 'data' });
  expect(reasonsOf(await converge(fixture.ports, upRequest(oneNode)))).toEqual(['unregistered_disks']);
  expect(valueOf(await adopt(fixture.ports, yes)).retained).toMatchObject([{ node: 'meta', disk: 'data' }]);
  valueOf(await converge(fixture.ports, upRequest(oneNode)));
  expect(lastState(fixture)?.nodes['meta']?.disks[0]?.file).toBe(disk?.file);
});

test('an adopted retained disk keeps its requested spec and matches its original manifest', async () => {
  const disk = '{ path: /my-data, size: 1GiB, fs: ext4, persistent: true }';
  const manifest = oneNode.replace(/vm_disks: \[.*\]/u, `vm_disks: [${disk}]`);
  expect(manifest).toContain(disk);
  const made = await startedLab(manifest);
  valueOf(await destroy(made.ports, stateRequest()));
  const fixture = withDocuments(made, []);
  valueOf(await adopt(fixture.ports, yes));
  const kept = lastState(made)?.retained.map((each) => ({ ...each, retainedAt: expect.any(String) as string }));
  expect(lastState(fixture)?.retained).toEqual(kept);
  valueOf(await converge(fixture.ports, upRequest(manifest)));
  expect(lastState(fixture)?.retained).toEqual([]);
});
