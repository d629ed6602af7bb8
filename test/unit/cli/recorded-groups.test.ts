import { describe, expect, test } from 'vitest';
import { renderSavedManifest } from '../../../src/core/manifest/render.ts';
import { recordedState } from '../../../src/core/state/queries.ts';
import { resolved } from '../engine/lab.ts';
import { cliAfter } from './model-cli.ts';

const manifest = `all:
  vars: { vm_image: local-mini, vm_cpu: 1, vm_mem: 256MiB, vm_disks: [] }
  hosts: { 10.10.10.10: { nodename: meta } }
  children:
    db:
      hosts: { 10.10.10.11: { nodename: db-1 } }
      children:
        replicas: { hosts: { 10.10.10.12: { nodename: db-2 } } }
    external: { hosts: { 10.10.10.13: { vm_skip: true } } }
    meta: { hosts: { 10.10.10.11: } }
`;

async function runningLab({ text = manifest, up = 'up' } = {}) {
  const cli = await cliAfter(text);
  const succeed = async (line) => {
    const result = await cli.run(line);
    expect(result, line).toMatchObject({ exit: 0 });
    return result.answer;
  };
  const names = async (line) => (await succeed(line)).nodes.map(({ name }) => name).join(' ');
  await succeed(up);
  return { ...cli, succeed, names };
}

describe('without a manifest', () => {
  test.each([
    ['status db', 'db-1 db-2'],
    ['status db replicas db-1', 'db-1 db-2'],
    ['status ungrouped replicas', 'meta db-2'],
    ['status all', 'meta db-1 db-2'],
    ['status meta', 'meta'],
    ['restart db', 'db-1 db-2'],
    ['suspend db', 'db-1 db-2'],
    ['destroy replicas --yes', 'db-2'],
    ['up db', 'db-1 db-2'],
    ['exec db -- true', 'db-1 db-2'],
    ['exec --parallel 1 replicas true', 'db-2'],
    ['exec --all -- db', 'meta db-1 db-2'],
  ])('%s acts on %s', async (line, expected) => {
    const lab = await runningLab();
    lab.manifests.clear();
    expect(await lab.names(line)).toBe(expected);
  });

  test('stop and start change only the members', async () => {
    const lab = await runningLab();
    lab.manifests.clear();
    const states = () => ['meta', 'db-1', 'db-2'].map((name) => recordedState(lab.state().nodes[name]));
    await lab.succeed('stop db');
    expect(states()).toEqual(['running', 'stopped', 'stopped']);
    await lab.succeed('start replicas');
    expect(states()).toEqual(['running', 'stopped', 'running']);
  });

  test('a snapshot and a guest command may have the name of a group', async () => {
    const lab = await runningLab();
    expect(await lab.names('snapshot save replicas db')).toBe('db-1 db-2');
    expect(await lab.names('snapshot restore replicas replicas --yes')).toBe('db-2');
    expect((await lab.succeed('exec replicas echo db')).nodes).toMatchObject([{ stdout: 'echo db\n' }]);
  });

  test('logs shows the events of every member', async () => {
    const lab = await runningLab();
    const { events } = await lab.succeed('logs db --source events');
    expect(new Set(events.map(({ node }) => node))).toEqual(new Set(['db-1', 'db-2']));
  });
});

test('a partition keeps its sides when the group changes', async () => {
  const lab = await runningLab();
  const faults = [{ kind: 'partition', nodes: ['db-1', 'db-2'] }];
  expect(await lab.succeed('network partition db')).toEqual({ faults });
  lab.manifests.set('paddock.yml', manifest.replace('      children:\n    ', ''));
  await lab.succeed('up');
  expect(await lab.names('status db')).toBe('db-1');
  expect((await lab.succeed('status')).network.faults).toEqual(faults);
});

test('a delay applies to each member', async () => {
  const lab = await runningLab();
  expect((await lab.succeed('network delay db 5ms')).faults).toMatchObject([{ node: 'db-1' }, { node: 'db-2' }]);
  expect((await lab.succeed('network heal replicas')).faults).toMatchObject([{ node: 'db-1' }]);
});

describe('a command for one node', () => {
  test.each(['ssh db', 'console db', 'logs db', 'cp file db:/tmp', 'proxy db', 'disk export db /data file'])(
    '%s lists the members',
    async (line) => {
      const { answer } = await (await runningLab()).run(line);
      expect(answer).toMatchObject({ reason: 'group_ambiguous', message: expect.stringContaining('db-1, db-2') });
    },
  );

  test('accepts a group of one node, and leaves host paths alone', async () => {
    const lab = await runningLab();
    expect((await lab.succeed('cp db ./db:a replicas:/tmp/db:b')).copied).toMatchObject({
      node: 'db-2',
      sources: ['/work/db', '/work/db:a'],
      destination: '/tmp/db:b',
    });
  });
});

describe('deletion', () => {
  test('the confirmation names the nodes', async () => {
    const lab = await runningLab();
    const questions = [];
    lab.ports.approver.confirm = (question) => {
      questions.push(question);
      return Promise.resolve({ kind: 'no_terminal' });
    };
    expect((await lab.run('destroy db')).answer.next).toEqual(['paddock destroy --yes db-1 db-2']);
    await lab.run('destroy db-1 db-2');
    expect(questions).toEqual([questions[1], questions[1]]);
  });

  test.each(['destroy GROUP --yes', 'stop GROUP', 'snapshot save s GROUP', 'network heal GROUP', 'exec GROUP true'])(
    '%s refuses a group without nodes',
    async (line) => {
      const lab = await runningLab();
      await lab.succeed('destroy replicas --yes');
      const before = lab.state();
      for (const group of ['external', 'replicas']) {
        expect((await lab.run(line.replace('GROUP', group))).answer.reason).toBe('usage_error');
      }
      expect(lab.state()).toBe(before);
    },
  );

  test('the retained disk of a destroyed node is found although a group now has its name', async () => {
    const disk = 'nodename: meta, vm_disks: [{ path: /data, size: 1GiB, persistent: true }]';
    const lab = await runningLab({ text: manifest.replace('nodename: meta', disk) });
    await lab.succeed('destroy meta --yes');
    lab.manifests.set('paddock.yml', manifest.replace('nodename: meta', 'nodename: admin'));
    await lab.succeed('up');
    expect(await lab.names('status meta')).toBe('db-1');
    await lab.succeed('disk delete meta /data --yes');
    expect(lab.state().retained).toEqual([]);
  });

  test('a repeated destroy of a node does not reach the group of the same name', async () => {
    const lab = await runningLab();
    await lab.succeed('destroy meta --yes');
    await lab.succeed('destroy meta --yes');
    expect(await lab.names('status')).toBe('db-1 db-2');
  });
});

describe('up', () => {
  test('records changed groups without drift, and then writes nothing', async () => {
    const lab = await runningLab();
    const { planHash } = await lab.succeed('plan');
    const before = lab.state();
    lab.manifests.set('paddock.yml', manifest.replace('replicas', 'standby'));
    expect(await lab.succeed('plan --exit-code')).toMatchObject({ planHash });
    expect((await lab.run('stop standby')).answer).toMatchObject({ reason: 'group_not_applied', next: ['paddock up'] });
    await lab.succeed('up meta');
    expect(await lab.names('status standby')).toBe('db-2');
    expect((await lab.run('status replicas')).answer.reason).toBe('unknown_node');
    const after = lab.state();
    expect([after.nodes, after.lab.applied]).toEqual([before.nodes, before.lab.applied]);
    await lab.succeed('up');
    expect(lab.state()).toBe(after);
  });

  test('a group selects only the members that exist', async () => {
    const lab = await runningLab({ up: 'up meta db-1' });
    expect(await lab.names('stop db')).toBe('db-1');
    expect((await lab.succeed('groups')).groups).toEqual([
      { name: 'all', nodes: ['meta', 'db-1'] },
      { name: 'db', nodes: ['db-1'] },
      { name: 'ungrouped', nodes: ['meta'] },
    ]);
  });

  test('a node that leaves the manifest stays in its groups', async () => {
    const lab = await runningLab();
    lab.manifests.set('paddock.yml', manifest.replace(/ +children:\n +replicas.*\n/u, ''));
    await lab.succeed('up meta');
    expect(await lab.names('status db')).toBe('db-1 db-2');
    expect(await lab.names('status all')).toBe('meta db-1 db-2');
  });

  test('the saved manifest has the same groups', () => {
    const lab = resolved(manifest.replace('replicas', '"__proto__: #{"'));
    expect([...resolved(renderSavedManifest(lab)).groups]).toEqual([...lab.groups]);
  });

  test('a lab without declared groups stores none, and has the implicit groups', async () => {
    const lab = await runningLab({ text: manifest.slice(0, manifest.indexOf('  children')) });
    expect(lab.state().lab).not.toHaveProperty('groups');
    expect([await lab.names('status all'), await lab.names('status ungrouped')]).toEqual(['meta', 'meta']);
  });
});

describe('a lab from a release that recorded no groups', () => {
  async function oldLab() {
    const lab = await runningLab();
    const state = lab.state();
    const { groups: _, ...labRecord } = state.lab;
    await lab.store.commit(state, { ...state, version: state.version + 1, lab: labRecord });
    expect(lab.state().lab).toEqual(labRecord);
    return lab;
  }

  test('uses the manifest that it was made from, until up records the groups', async () => {
    const lab = await oldLab();
    expect([await lab.names('status db'), await lab.names('status ungrouped')]).toEqual(['db-1 db-2', 'meta']);
    await lab.succeed('up');
    lab.manifests.clear();
    expect(await lab.names('status db')).toBe('db-1 db-2');
  });

  test('does not trust an edited manifest', async () => {
    const lab = await oldLab();
    lab.manifests.set('paddock.yml', manifest.replace('10.10.10.11: }', '10.10.10.12: }'));
    expect((await lab.run('destroy db --yes')).answer.reason).toBe('group_not_applied');
    lab.manifests.clear();
    expect((await lab.run('destroy ungrouped --yes')).answer.reason).toBe('unknown_node');
  });
});
