import { expect, test } from 'vitest';
import { fail, failure, ok } from '../../../../src/core/errors/result.ts';
import { describeFailure } from '../../../../src/core/errors/catalog.ts';
import { status } from '../../../../src/engine/inspect/status.ts';
import { start } from '../../../../src/engine/lifecycle/lifecycle.ts';
import { converge } from '../../../../src/engine/converge/converge.ts';
import { destroy } from '../../../../src/engine/lifecycle/destroy.ts';
import { warningText, warningTexts } from '../../../fakes/warning-text.ts';
import { stateRequest, stoppedLab, twoNodes, upRequest, valueOf } from '../lab.ts';
import { modelCache } from '../../../fakes/model-paths.ts';

const stopped = () => stoppedLab(twoNodes);

/** An image cache in which every image is corrupt. */
function withDamagedImages(fixture) {
  const verify = ({ alias, file }) =>
    Promise.resolve(fail(failure('image_damaged', { alias, file, problem: 'is gone', recipe: 'mini' })));
  return { ...fixture.ports, images: { ...fixture.ports.images, verify } };
}

function suggestedCommands(refused) {
  return refused.ok ? [] : refused.failures.flatMap((each) => describeFailure(each).next);
}

test.each(['start', 'up'])('%s refuses nodes whose base image is damaged, before anything starts', async (command) => {
  const fixture = await stopped();
  const ports = withDamagedImages(fixture);
  const refused = await (command === 'start' ? start(ports, stateRequest()) : converge(ports, upRequest(twoNodes)));
  const problem = `is backed by ${modelCache}/images/sha256-mini.qcow2, which is gone`;
  expect(refused).toMatchObject({
    failures: ['meta', 'node-1'].map((node) => ({ reason: 'image_chain_broken', node, problem })),
  });
  expect(suggestedCommands(refused)).toEqual([
    ['image', 'build', 'mini', '--force'],
    ['image', 'build', 'mini', '--force'],
  ]);
  expect(fixture.host.effects).toEqual([]);
});

test('a node needs a recreate if its rebuilt image has a different digest', async () => {
  const fixture = await stopped();
  const ports = withDamagedImages(fixture);
  const resolve = async (selector, arch) => {
    const found = await fixture.ports.images.resolve(selector, arch);
    return found.ok ? ok({ ...found.value, digest: `sha256:${'9'.repeat(64)}` }) : found;
  };
  const rebuilt = { ...ports, images: { ...ports.images, resolve } };
  expect(suggestedCommands(await start(rebuilt, stateRequest({ scope: ['meta'] })))).toEqual([['recreate', 'meta']]);
});

test('a base image is found by digest in a moved cache', async () => {
  const fixture = await stopped();
  const { images, home, layout } = withDamagedImages(fixture);
  const moved = '/moved/images/sha256-mini.qcow2';
  const sources = new Set();
  const ports = {
    ...fixture.ports,
    layout: { ...layout, cache: '/moved' },
    images: { ...images, verify: async (image) => (image.file === moved ? ok(undefined) : images.verify(image)) },
    home: { ...home, storeBase: async (_digest, source) => ok(void sources.add(source)) },
  };
  expect(await start(ports, stateRequest())).toMatchObject({ value: { status: 'complete' } });
  expect([...sources]).toEqual([moved]);
});

test.each([
  ['/root.qcow2', 'recreate'],
  ['/seed.img', null],
  ['/disks/', 'destroy'],
])('a missing %s is reported before anything starts', async (name, remedy) => {
  const fixture = await stopped();
  const file = [...fixture.host.files.keys()].find((each) => each.includes(name) && !each.includes('/node-1-')) ?? '';
  expect(fixture.host.files.delete(file)).toBe(true);
  const expected = { failures: [{ reason: 'node_file_missing', node: 'meta', file, remedy }] };
  expect(await start(fixture.ports, stateRequest())).toMatchObject(expected);
  expect(await converge(fixture.ports, upRequest(twoNodes))).toMatchObject(expected);
  expect(fixture.host.effects).toEqual([]);
});

test('recreate is not enough if a persistent disk is also missing', async () => {
  const fixture = await stopped();
  for (const name of [...fixture.host.files.keys()]) {
    if (name.includes('/disks/') || name.includes('/meta-')) fixture.host.files.delete(name);
  }
  const refused = await start(fixture.ports, stateRequest({ scope: ['meta'] }));
  const remedy = (refused.ok ? [] : refused.failures).map((each) => each.reason === 'node_file_missing' && each.remedy);
  expect(new Set(remedy)).toEqual(new Set(['destroy']));
  const { warnings = [] } = valueOf(await status(fixture.ports, { scope: ['meta'] })).nodes[0] ?? {};
  expect(warnings.length).toBeGreaterThan(1);
  for (const words of warnings) expect(warningText(words)).toContain('paddock destroy meta');
});

test.each([
  ['/root.qcow2', 'its root disk', 'recreate'],
  ['/disks/', 'its disk /data', 'destroy'],
])('status reports that %s is missing, and its advice repairs the node', async (part, what, remedy) => {
  const fixture = await stopped();
  const warnings = async () =>
    warningTexts(valueOf(await status(fixture.ports, { scope: ['meta'] })).nodes[0]?.warnings);
  expect(await warnings()).toEqual([]);
  const file = [...fixture.host.files.keys()].find((each) => each.includes(part)) ?? '';
  expect(fixture.host.files.delete(file)).toBe(true);
  expect(await warnings()).toEqual([expect.stringContaining(`${what} is missing (${file}`)]);
  expect((await warnings())?.[0]).toContain(`paddock ${remedy} meta`);
  const request = upRequest(twoNodes, { scope: ['meta'] });
  if (remedy === 'recreate') valueOf(await converge(fixture.ports, { ...request, command: 'recreate' }));
  else {
    valueOf(await destroy(fixture.ports, stateRequest({ scope: ['meta'] })));
    valueOf(await converge(fixture.ports, request));
  }
  expect(await warnings()).toEqual([]);
});
