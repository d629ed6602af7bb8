import { expect, test } from 'vitest';
import { fail, failure } from '../../../../src/core/errors/result.ts';
import { converge } from '../../../../src/engine/converge/converge.ts';
import { stop } from '../../../../src/engine/lifecycle/lifecycle.ts';
import { status } from '../../../../src/engine/inspect/status.ts';
import { oneNode, startedLab, stateRequest, upRequest, valueOf } from '../lab.ts';

/** Ports of a host on which no VM can be stopped. */
function stuck({ ports }) {
  const refused = failure('stop_unconfirmed', { node: 'meta', detail: 'its monitor does not answer', remedy: 'force' });
  return { ...ports, hypervisor: { ...ports.hypervisor, stop: () => Promise.resolve(fail(refused)) } };
}

test.each([
  ['stop', (fixture) => stop(stuck(fixture), stateRequest())],
  ['recreate', (fixture) => converge(stuck(fixture), upRequest(oneNode, { command: 'recreate' }))],
])(
  'up repairs a VM that is still running after a failed %s, without launching a second VM',
  async (_command, failing) => {
    const fixture = await startedLab(oneNode);
    const [before] = [...fixture.host.vms.values()];
    expect(valueOf(await failing(fixture)).status).toBe('error');
    expect(valueOf(await converge(fixture.ports, upRequest(oneNode)))).toMatchObject({
      status: 'complete',
      nodes: [{ name: 'meta', state: 'running', ready: true }],
    });
    expect(valueOf(await status(fixture.ports, { scope: null })).nodes).toMatchObject([{ recorded: 'running' }]);
    expect([...fixture.host.vms.values()]).toEqual([before]);
    fixture.ports.seen.length = 0;
    expect(valueOf(await converge(fixture.ports, upRequest(oneNode))).operationId).toBeNull();
  },
);
