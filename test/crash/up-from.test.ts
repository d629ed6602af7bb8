// `up --from` is killed at each point of its work on the source, and at each point of its work on the new lab.
import { expect, test } from 'vitest';
import { copyForManifest } from '../../src/engine/copies/up-from.ts';
import { converge } from '../../src/engine/converge/converge.ts';
import { start, stop, suspend } from '../../src/engine/lifecycle/lifecycle.ts';
import { frozenDirectory, otherLab } from '../unit/engine/copy.ts';
import { bringUp, lab, oneNode, stateRequest, upRequest, valueOf } from '../unit/engine/lab.ts';
import { firstRows } from '../setup/tiers.ts';
import { cloneLab } from './model/clone-lab.ts';
import { endState } from './model/end-state.ts';
import { killedLabs } from './model/killed-labs.ts';

const sharing = (host: string) =>
  `${oneNode}      vm_shares: [{ host: ${host}, guest: /src, readonly: false, transport: 9p }]\n`;
const request = () => upRequest(sharing('/srv/b'));
const stateOf = ({ host, store }) => endState(host, store.history.at(-1));

/** Each model host has one lab, so a link carries the file from one host to the other. */
async function upFrom(source, target) {
  const link = async (from, to) => {
    // The model has no file for a base image.
    const read = await source.frozen.read(from);
    if (read.ok) valueOf(await target.frozen.write(from, read.value));
    return target.frozen.link(from, to);
  };
  const frozen = { ...target.frozen, link, withDirectory: (run) => run(frozenDirectory) };
  valueOf(await copyForManifest(source, { ...target, frozen }, request()));
  return valueOf(await converge(target, request())).status;
}

async function openSource(power = null) {
  const source = lab();
  source.host.files.set('/srv/a', 'folder');
  await bringUp(source, sharing('/srv/a'));
  if (power !== null) valueOf(await power(source.ports, stateRequest()));
  return source;
}

function emptyLab() {
  const empty = otherLab();
  for (const directory of ['/srv/a', '/srv/b']) empty.host.files.set(directory, 'folder');
  return empty;
}

function sharedDirectories({ store }): string[] {
  const records = store.history.flatMap(({ nodes }) => Object.values(nodes));
  return [...new Set(records.flatMap(({ spec }) => spec.shares.map(({ host }) => host)))];
}

test.each(
  firstRows(1, [
    ['running', null],
    ['stopped', stop],
    ['suspended', suspend],
  ]),
)('a second run finishes after a kill in a %s source, which is then as before', async (_name, power) => {
  const source = await openSource(power);
  const whole = cloneLab(source);
  await upFrom(whole.ports, emptyLab().ports);
  expect(whole.store.history.at(-1).nodes.meta.suspended).toEqual(source.store.history.at(-1).nodes.meta.suspended);
  const command = (ports) => upFrom(ports, emptyLab().ports);
  for await (const { killed, label } of killedLabs(source, command, { minPoints: 11 })) {
    expect(await command(killed.ports), label).toBe('complete');
    expect(stateOf(killed), label).toEqual(stateOf(whole));
  }
});

test("a second run finishes after a kill in the new lab, which never has the source's share", async () => {
  const source = await openSource();
  const command = (ports) => upFrom(cloneLab(source).ports, ports);
  for await (const { killed, label } of killedLabs(emptyLab(), command, { minPoints: 30 })) {
    const started = cloneLab(killed, 20);
    await start(started.ports, stateRequest());
    expect(sharedDirectories(started), label).not.toContain('/srv/a');
    expect(await command(killed.ports), label).toBe('complete');
    expect(sharedDirectories(killed), label).toEqual(['/srv/b']);
    const { origin } = killed.store.history.at(-1).nodes.meta;
    expect([origin.instanceId, killed.host.vms.size], label).toEqual([source.store.history.at(-1).nodes.meta.uuid, 1]);
  }
});
