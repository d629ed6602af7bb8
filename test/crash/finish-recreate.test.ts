import { planOutcome } from '../../src/operations/apply/view.ts';
import { describe, expect, test } from 'vitest';
import { operations } from '../../src/operations/call.ts';
import { recoverText } from '../../src/operations/inspect/history-view.ts';
import { contextOf, modelCli } from '../unit/cli/model-cli.ts';
import { twoNodes, valueOf } from '../unit/engine/lab.ts';
import { withSteps } from '../unit/engine/provision/steps-lab.ts';
import { cancelAt, cancelledClis } from './model/cancelled-clis.ts';
import { killedClis } from './model/killed-clis.ts';
import { suggestionsIn } from './suggestions.ts';

const steps = ['name: first, run: one', 'name: second, run: two'];
const provisioned = withSteps(steps);

async function builtLab(manifest: string, up = 'up') {
  const cli = modelCli();
  cli.manifests.set('paddock.yml', manifest);
  expect(await cli.run(up)).toMatchObject({ exit: 0 });
  cli.host.steps.succeeded.length = 0;
  return cli;
}

async function follow(cli, lines: readonly string[], point: string) {
  for (const line of lines) {
    const { exit, stderr } = await cli.run(`${line} --yes`);
    expect(exit, `${point}: ${line}: ${stderr}`).toBe(0);
  }
}

const commandOptions = { file: null, home: null };
const nextLines = (text: string) => text.match(/(?<=^next: ).*/gmu) ?? [];

async function plannedLines(cli) {
  return nextLines(
    planOutcome(valueOf(await operations.plan({}, contextOf(cli))), { commandOptions, color: false }).text,
  );
}

describe.each([
  { flags: '--parallel 1', manifest: twoNodes },
  { flags: '--delete-persistent --parallel 1', manifest: provisioned },
  { flags: '--cache', manifest: provisioned },
  { flags: '--cache --delete-persistent', manifest: provisioned, edit: ['run: two', 'run: three'] },
  { flags: '--parallel 2 db', manifest: withSteps(steps, { dbNodes: 2 }), untouched: 'meta' },
  { flags: '--parallel 1', manifest: twoNodes, edit: ['vm_cpu', 'node_admin_username: ops, vm_cpu'] },
  { flags: '--parallel 1', manifest: twoNodes, edit: [/$/u, '    10.10.10.12: { nodename: added }\n'] },
])('the next lines finish recreate $flags (case %$)', ({ flags, manifest, edit = ['', ''], untouched }) => {
  const line = `recreate --yes ${flags}`;

  async function begin() {
    const cli = await builtLab(manifest, flags.includes('--cache') ? 'up --cache' : 'up');
    cli.manifests.set('paddock.yml', manifest.replace(...edit));
    return cli;
  }

  async function expectFinished(begun, cli, point: string) {
    const old = begun.state().nodes;
    const { nodes, replacements, retained, operation } = cli.state();
    for (const name of Object.keys(nodes)) {
      const instances = new Set(cli.store.history.flatMap((state) => state.nodes[name]?.uuid ?? []));
      instances.delete(old[name]?.uuid);
      expect(instances.size, `${point}: new instances of ${name}`).toBe(name === untouched ? 0 : 1);
    }
    expect([replacements, retained, operation], point).toEqual([{}, [], null]);
    expect(
      [...cli.host.vms.values()].map(({ state }) => state),
      point,
    ).toEqual(Object.keys(nodes).map(() => 'running'));
    const [{ diskUuid }] = old.meta.disks;
    const hasDisk = [...cli.host.files.keys()].some((file) => file.includes(diskUuid));
    expect(hasDisk, point).toBe(!flags.includes('--delete-persistent'));
    const order = cli.host.steps.succeeded.map((run) => run.split(' ')[1]);
    expect(order, point).toEqual(order.toSorted());
    expect((await cli.run('plan --exit-code')).exit, point).toBe(0);
  }

  test('after Ctrl-C', async () => {
    const begun = await begin();
    for await (const { cli, result, point } of cancelledClis(begun, line, { stride: 47 })) {
      await follow(cli, result.answer.next ?? [], point);
      await expectFinished(begun, cli, `${point}: ${result.stderr}`);
    }
  }, 900_000);

  test('after a kill', async () => {
    const begun = await begin();
    for await (const { cli, point } of killedClis(begun, line, { stride: 97, minPoints: 50 })) {
      // A command that was killed before it recorded its request has changed nothing.
      if (!cli.store.history.some(({ operation }) => operation?.command === 'recreate')) continue;
      const { answer } = await cli.run('recover');
      const { next } = answer.operations[0] ?? {};
      await follow(cli, next ?? suggestionsIn(answer), point);
      // Provisioning follows the operation, and the plan reports what is left of it.
      if (next === undefined) await follow(cli, await plannedLines(cli), point);
      await expectFinished(begun, cli, `${point}: ${next ?? suggestionsIn(answer)}`);
    }
  }, 900_000);
});

test('Ctrl-C during the shutdown of the second node names only that node', async () => {
  const begun = await builtLab(twoNodes);
  const stop = `before hypervisor.stop stop_vm ${begun.state().nodes['node-1'].uuid}`;
  const { result } = await cancelAt(begun, 'recreate --yes --parallel 1', (points) => points.includes(stop));
  expect(result).toMatchObject({ exit: 130, answer: { next: ['paddock recreate --parallel 1 node-1'] } });
});

test('after a kill during the wait for SSH, recover finishes --delete-persistent with up and disk delete', async () => {
  const cli = await builtLab(twoNodes);
  await cli.killedAt('recreate meta --yes --delete-persistent', 'before guest.awaitReady');
  const next = ['paddock up meta', 'paddock disk delete meta /data'];
  const preview = valueOf(await operations.recover({ dryRun: true }, contextOf(cli)));
  expect(nextLines(recoverText(preview, commandOptions))).toEqual(next);
  expect((await cli.run('recover')).answer.operations).toMatchObject([{ steps: [{ next: 'paddock up meta' }], next }]);
});

test('after a kill during a save to the cache, the next line continues every paused guest', async () => {
  const cli = await builtLab(twoNodes);
  await cli.killedAt('recreate --yes --cache --delete-persistent', 'after hypervisor.saveVm');
  const powers = () => [...cli.host.vms.values()].map(({ state }) => state);
  expect(powers()).toEqual(['paused', 'paused']);
  await follow(cli, (await cli.run('recover')).answer.operations[0].next, 'killed during the save');
  expect(powers()).toEqual(['running', 'running']);
});
