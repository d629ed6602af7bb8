import { expect, test } from 'vitest';
import { plainNodes } from '../engine/lab.ts';
import { cliAfter } from './model-cli.ts';

const manifest = plainNodes(3);

async function editedLab(edit) {
  const cli = await cliAfter(manifest, 'up');
  cli.manifests.set('paddock.yml', edit(manifest));
  return cli;
}

test.each([
  ['a misspelled key', 'nodname: node-1', 'node-11'],
  ['a misspelled value', 'nodename: nod-1', 'nod-1'],
])('after %s, the advice is to restore the name and no command deletes the node', async (_, entry, newName) => {
  const cli = await editedLab((text) => text.replace('nodename: node-1', entry));
  const { answer: plan } = await cli.run('plan');
  expect(plan.blocked.map(({ reason }) => reason).toSorted()).toEqual(['address_taken', 'nodes_removed']);
  expect(JSON.stringify(plan, (key, value) => (key === 'message' ? undefined : value))).not.toContain(
    'paddock destroy',
  );
  for (const line of ['up', 'up node-1', `up ${newName}`, 'recreate --yes']) {
    const { exit, answer } = await cli.run(line);
    expect([exit, answer.next], line).toEqual([4, []]);
    for (const { message } of answer.failures) expect(message).toMatch(/nodename: node-1.*destroy/u);
  }
  cli.manifests.set('paddock.yml', manifest);
  expect((await cli.run('plan --exit-code')).exit).toBe(0);
});

test('destroy and up still replace a node that was renamed on purpose', async () => {
  const cli = await editedLab((text) => text.replace('node-1', 'db'));
  expect([(await cli.run('destroy node-1 --yes')).exit, (await cli.run('up')).exit]).toEqual([0, 0]);
});

test('destroy is still suggested for a node that was removed', async () => {
  const cli = await editedLab((text) => text.replace('node-1', 'nod-1').replace(/.*node-2.*\n/u, ''));
  expect((await cli.run('up')).answer.next).toEqual(['paddock destroy node-2']);
});
