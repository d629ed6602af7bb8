import { expect, test } from 'vitest';
import { withoutWritableShares } from '../../src/core/checkouts/model.ts';
import { fail, failure, ok } from '../../src/core/errors/result.ts';
import { startCopy } from '../../src/engine/copies/copy.ts';
import { checkoutCall, commitsIn, withCommits } from '../fakes/model-checkouts.ts';
import { sha256 } from '../fakes/model-ports.ts';
import { type ModelCli, modelCli } from '../unit/cli/model-cli.ts';
import { copyInto, otherLab, sendFrozen } from '../unit/engine/copy.ts';
import { plainNodes, valueOf } from '../unit/engine/lab.ts';
import { cloneLab } from './model/clone-lab.ts';
import { cliOn, killedClis } from './model/killed-clis.ts';
import { killedLabs } from './model/killed-labs.ts';

const commit = '1'.repeat(40);
const stride = 7;

async function labAfter(lines: readonly string[], kind = 'private: true'): Promise<ModelCli> {
  const cli = modelCli();
  cli.host.files.set('/srv/shop', 'folder');
  const shares = `nodename: meta, vm_shares: [{ host: /srv/shop, guest: /src, ${kind} }]`;
  cli.manifests.set('paddock.yml', plainNodes(1).replace('nodename: meta', shares));
  for (const line of lines) await (line === 'work' ? work(cli) : succeed(cli, line));
  return cli;
}

async function succeed(cli: ModelCli, line: string, point = '') {
  const { exit, answer } = await cli.run(line);
  expect(exit, `${line} ${point}: ${answer.message}`).toBe(0);
}

const guestOf = (cli: ModelCli) => cli.host.guests.get(cli.state()?.nodes['meta']?.uuid) ?? [];
const hasCopy = (cli: ModelCli) => guestOf(cli).some((line) => line.startsWith('# checkout '));
const copies = ({ host }: ModelCli) => host.effects.filter((effect) => effect === 'copy checkout meta').length;

function work(cli: ModelCli): void {
  cli.host.guests.set(cli.state().nodes['meta'].uuid, withCommits(guestOf(cli), [commit]));
}

async function expectGuarded(cli: ModelCli, point: string): Promise<void> {
  const { answer } = await cliOn(cloneLab(cli, 90), cli).run('destroy --yes');
  expect(answer.reason, point).toBe('work_not_fetched');
}

/** A user may work in a copy as soon as it is at its path. */
async function expectOneCopy(cli: ModelCli, line: string, point: string): Promise<boolean> {
  const wasCopied = hasCopy(cli);
  if (wasCopied) {
    work(cli);
    await expectGuarded(cli, point);
  }
  await succeed(cli, line, point);
  expect([copies(cli), hasCopy(cli), commitsIn(guestOf(cli))], point).toEqual([1, true, wasCopied ? [commit] : []]);
  return wasCopied;
}

test('a killed up makes the copy exactly once', async () => {
  const outcomes = new Set();
  for await (const { cli, point } of killedClis(await labAfter([]), 'up', { minPoints: 30 }))
    outcomes.add(await expectOneCopy(cli, 'up', point));
  expect(outcomes.size).toBe(2);
});

test('up finishes a killed clone of a shared checkout with one private copy', async () => {
  const [source, empty] = [await labAfter(['up'], 'readonly: false'), otherLab()];
  empty.host.files.set('/srv/shop', 'folder');
  const frozen = withoutWritableShares(await sendFrozen(source, empty, { contents: 'disks' }), sha256);
  const clone = async (ports) =>
    startCopy(ports, valueOf(await copyInto(ports, frozen)), { scope: ['meta'], signal: new AbortController().signal });
  const outcomes = new Set();
  for await (const { killed, label } of killedLabs(empty, clone, { minPoints: 30 })) {
    const cli = cliOn(killed, source);
    if (!cli.state()?.lab) continue;
    outcomes.add(await expectOneCopy(cli, 'up', label));
    expect(cli.state().nodes['meta'].spec.shares, label).toEqual([]);
  }
  expect(outcomes.size).toBe(2);
});

test('a copy that fails on either side is not placed, and up makes it again', async () => {
  const cli = await labAfter([]);
  const { guest, checkouts } = cli.ports;
  const [{ capture }, { pack }] = [guest, checkouts];
  guest.capture = async (target, request) =>
    checkoutCall(request)?.[0] === 'unpack' ? ok(2) : capture(target, request);
  expect([(await cli.run('up')).answer.reason, copies(cli)]).toEqual(['checkout_not_copied', 0]);
  guest.capture = capture;
  checkouts.pack = async function* (checkout) {
    yield* pack(checkout);
    yield fail(failure('checkout_unusable', { path: '/srv/shop/file', problem: 'changed while it was read' }));
  };
  expect([(await cli.run('up')).answer.reason, copies(cli)]).toEqual(['checkout_unusable', 0]);
  checkouts.pack = pack;
  await expectOneCopy(cli, 'up', 'after the failures');
});

// The earlier stop has recorded that the node has no work.
test.each(['stop', 'suspend', 'restart', 'reload', 'snapshot save s'])('a killed %s hides no work', async (line) => {
  const begun = await labAfter(['up', 'stop', 'start', 'work']);
  for await (const { cli, point } of killedClis(begun, line, { stride })) {
    await expectGuarded(cli, point);
    if (line.startsWith('snapshot')) continue;
    await succeed(cli, line, point);
    await expectGuarded(cli, point);
    await succeed(cli, 'up', point);
    expect([copies(cli), commitsIn(guestOf(cli))], point).toEqual([1, [commit]]);
  }
});

test.each(['stop', 'suspend'])('a killed start after %s leaves no outdated record', async (line) => {
  for await (const { cli, point } of killedClis(await labAfter(['up', line]), 'start')) {
    if (![...cli.host.vms.values()].some(({ state }) => state === 'running')) continue;
    work(cli);
    cli.host.vms.clear();
    await expectGuarded(cli, point);
  }
});

test.each([
  ['recreate meta --yes', ['up']],
  ['recreate meta --yes', ['up', 'work', 'unprotect']],
  ['destroy --yes', ['up']],
  ['destroy --yes', ['up', 'work', 'unprotect']],
])('a killed %s after %j finishes when it is repeated', async (line, before) => {
  const begun = await labAfter(before);
  const old = begun.state().nodes['meta'].uuid;
  for await (const { cli, point } of killedClis(begun, line, { stride, minPoints: 10 })) {
    // The report of the work is committed with the end of the stop. Until then, the work of an ended VM is unknown.
    const { uuid, phase, vm } = cli.state()?.nodes['meta'] ?? {};
    const isUnknown = uuid === old && phase === 'committed' && vm.outputs.power === 'running' && !cli.host.vms.has(old);
    if (isUnknown && !before.includes('unprotect')) {
      await expectGuarded(cli, point);
      await succeed(cli, 'unprotect', point);
    }
    await succeed(cli, line, point);
    const node = cli.state()?.nodes['meta'];
    if (line.startsWith('destroy'))
      expect([node?.phase ?? 'destroyed', cli.host.vms.size], point).toEqual(['destroyed', 0]);
    else expect([node.uuid === old, hasCopy(cli), commitsIn(guestOf(cli))], point).toEqual([false, true, []]);
  }
});

test('work in a node whose recreate was killed is guarded', async () => {
  for await (const { cli, point } of killedClis(await labAfter(['up']), 'recreate meta --yes', { stride })) {
    if (!hasCopy(cli) || cli.host.vms.get(cli.state().nodes['meta'].uuid)?.state !== 'running') continue;
    work(cli);
    await expectGuarded(cli, point);
  }
});
