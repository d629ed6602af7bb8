import { expect, test } from 'vitest';
import { fail, failure } from '../../../../src/core/errors/result.ts';
import { start, stop } from '../../../../src/engine/lifecycle/lifecycle.ts';
import { converge } from '../../../../src/engine/converge/converge.ts';
import { lab, oneNode, reasonsOf, startedLab, stateRequest, upRequest, valueOf } from '../lab.ts';

function withoutSsh(fixture) {
  const tools = () => fail(failure('tool_missing', { tool: 'ssh', packages: 'openssh-client' }));
  const check = () => Promise.resolve(tools());
  return { ...fixture.ports, guest: { ...fixture.ports.guest, requireTools: tools, check } };
}

test('no node is created on a host without ssh', async () => {
  const fixture = lab();
  expect(reasonsOf(await converge(withoutSsh(fixture), upRequest(oneNode)))).toEqual(['tool_missing']);
  expect(fixture.host.effects).toEqual([]);
  expect(fixture.store.history).toEqual([]);
});

test('without ssh, no node starts and no operation is opened to reach a guest', async () => {
  const fixture = await startedLab(oneNode);
  const versions = fixture.store.history.length;
  expect(reasonsOf(await converge(withoutSsh(fixture), upRequest(oneNode)))).toEqual(['tool_missing']);
  expect(fixture.store.history).toHaveLength(versions);
  valueOf(await stop(fixture.ports, stateRequest()));
  fixture.host.effects.length = 0;
  expect(reasonsOf(await start(withoutSsh(fixture), stateRequest()))).toEqual(['tool_missing']);
  expect(fixture.host.effects).toEqual([]);
});
