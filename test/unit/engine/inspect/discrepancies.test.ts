import { expect, test } from 'vitest';
import { describeDiscrepancy } from '../../../../src/core/recovery/evidence.ts';
import { beginResize } from '../../../../src/core/state/resize.ts';
import { oneNode, startedLab, valueOf } from '../lab.ts';

const gone = { kind: 'not_running', why: 'process_gone', qmp: 'no_listener', process: 'absent' };

async function recorded() {
  const fixture = await startedLab(oneNode);
  const record = valueOf(await fixture.store.read())?.nodes['meta'];
  return record;
}

test('the advice for a VM that exited during a resize is not to run up', async () => {
  const record = await recorded();
  const seen = {
    live: null,
    exit: { kind: 'by_guest', output: null },
    lacksDisks: false,
    shutdownRequested: false,
  };
  // The shutdown may have come from a stop that could not be recorded.
  expect(describeDiscrepancy(record, gone, seen)).toMatch(
    /^stopped by its guest, with no recorded stop request\. To start it again, run up in this lab$/u,
  );
  expect(describeDiscrepancy(record, gone, { ...seen, lacksDisks: true })).not.toContain('start it');
  expect(describeDiscrepancy(record, gone, { ...seen, shutdownRequested: true })).toMatch(
    /^its guest shut down as requested/u,
  );
  const sizes = { cpus: 2, memoryBytes: 2 ** 28, rootDiskBytes: 2 ** 30, disks: {} };
  const open = beginResize(record, sizes, { startDue: true });
  expect(describeDiscrepancy(open, gone, seen)).toMatch(/\. To start it again, run resize in this lab$/u);
});

test.each([
  ['committed', 'start'],
  ['creating', 'up'],
])('a VM that never ran, on a node that is %s, is resumed by %s', async (phase, command) => {
  const record = await recorded();
  const paused = { kind: 'running', paused: true, qmp: 'ours', process: 'ours', pid: 1 };
  const live = { status: 'prelaunch', stall: null };
  const seen = { live, exit: null, lacksDisks: false, shutdownRequested: false };
  expect(describeDiscrepancy({ ...record, phase }, paused, seen)).toContain(`. To continue, run ${command}`);
});

test("the known abort of QEMU's network code names the versions that fix it", async () => {
  const record = await recorded();
  const describeCrash = (output) => describeDiscrepancy(record, gone, { live: null, exit: { kind: 'killed', output } });
  expect(describeCrash("net.c:2120: net_fill_rstate: Assertion `size == 0' failed.")).toContain('QEMU 10.0.17');
  expect(describeCrash('block.c:1: assertion failed')).not.toContain('QEMU 10.0.17');
});
