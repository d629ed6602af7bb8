import { beforeEach, describe, expect, it } from 'vitest';
import { fail, failure, ok } from '../../../../src/core/errors/result.ts';
import { stop } from '../../../../src/engine/lifecycle/lifecycle.ts';
import { provision } from '../../../../src/engine/guests/scripts.ts';
import { bringUp, lab, reasonsOf, stateRequest, twoNodes, valueOf } from '../lab.ts';

let testLab;
let asked;
let shown;

beforeEach(async () => {
  testLab = lab();
  asked = [];
  shown = [];
  await bringUp(testLab, twoNodes);
});

/** Guests whose scripts print the node name to both streams and end with the given results. */
function guests(ends) {
  return {
    ...testLab.ports.guest,
    provision: async (target, options) => {
      asked.push(options);
      await options.onOutput({ from: 'stdout', text: `out of ${target.name}` });
      await options.onOutput({ from: 'stderr', text: `err of ${target.name}` });
      return ends[target.name] ?? ok(0);
    },
  };
}

function run(ends, changes = {}) {
  const request = {
    scope: null,
    script: new TextEncoder().encode('true\n'),
    timeoutSeconds: 60,
    sudo: false,
    maxOutputCharacters: 1000,
    onOutput: (output) => {
      shown.push(output);
      return Promise.resolve();
    },
    signal: new AbortController().signal,
    ...changes,
  };
  return provision({ ...testLab.ports, guest: guests(ends) }, request);
}

const timedOut = failure('command_failed', {
  command: { name: 'ssh', argv: [], exitStatus: null, signal: 'SIGTERM', timedOut: true, stderr: '' },
});

describe('provision', () => {
  it('runs the script on every node and collects the outputs separately', async () => {
    expect(valueOf(await run({}))).toMatchObject({
      status: 'complete',
      nodes: [
        { name: 'meta', exitStatus: 0, stdout: 'out of meta', stderr: 'err of meta', truncated: false, failure: null },
        { name: 'node-1', exitStatus: 0, stdout: 'out of node-1', stderr: 'err of node-1' },
      ],
    });
    expect(shown.map(({ node, from, nodeCount }) => [node, from, nodeCount])).toContainEqual(['node-1', 'stderr', 2]);
    expect(asked[0]).toMatchObject({ timeoutSeconds: 60, sudo: false });
  });

  it.each([
    [{ 'node-1': ok(3) }, 'partial', { reason: 'script_failed', node: 'node-1', exitStatus: 3 }],
    [{ meta: ok(1), 'node-1': ok(3) }, 'error', { reason: 'script_failed', node: 'node-1', exitStatus: 3 }],
    [{ 'node-1': fail(timedOut) }, 'partial', { reason: 'script_timed_out', node: 'node-1', seconds: 60 }],
    [{ 'node-1': fail(failure('interrupted', { command: 'ssh' })) }, 'cancelled', { reason: 'interrupted' }],
  ])('reports the failure: %j', async (ends, status, problem) => {
    const report = valueOf(await run(ends));
    expect(report.status).toBe(status);
    expect(report.nodes[1]?.failure).toMatchObject(problem);
  });

  it('distinguishes a timeout from a script that exits with 124', async () => {
    let now = 0;
    testLab = {
      ...testLab,
      ports: { ...testLab.ports, clock: { ...testLab.ports.clock, monotonicMs: () => (now += 61_000) } },
    };
    const late = valueOf(await run({ meta: ok(124) }, { scope: ['meta'] }));
    expect(late.nodes[0]).toMatchObject({ timedOut: true, exitStatus: null, failure: { reason: 'script_timed_out' } });
    testLab = { ...testLab, ports: { ...testLab.ports, clock: { ...testLab.ports.clock, monotonicMs: () => 0 } } };
    const early = valueOf(await run({ meta: ok(124) }, { scope: ['meta'] }));
    expect(early.nodes[0]).toMatchObject({ timedOut: false, exitStatus: 124, failure: { reason: 'script_failed' } });
  });

  it('keeps only the end of a long output', async () => {
    const report = valueOf(await run({}, { maxOutputCharacters: 16 }));
    expect(report.nodes[0]).toMatchObject({ stdout: 'meta', stderr: 'meta', truncated: true });
  });

  it('runs nothing if any node is stopped or unknown', async () => {
    valueOf(await stop(testLab.ports, stateRequest({ scope: ['node-1'] })));
    expect(reasonsOf(await run({}))).toEqual(['vm_not_running']);
    expect(reasonsOf(await run({}, { scope: ['meta', 'meat'] }))).toEqual(['unknown_node']);
    expect(asked).toEqual([]);
    expect(valueOf(await run({}, { scope: ['meta'] })).status).toBe('complete');
  });
});
