import { describe, expect, test } from 'vitest';
import { orderSuggestions } from '../../../src/core/errors/hints.ts';
import { cliAfter, copyOf } from './model-cli.ts';

describe('adviceInOrder', () => {
  test('puts read-only commands first, then commands that free resources', () => {
    const words = [
      ['up', 'c'],
      ['resize', 'b'],
      ['recreate', 'a'],
      ['status', 'a'],
      ['destroy', 'd'],
    ];
    expect(orderSuggestions(words).map(([command]) => command)).toEqual([
      'status',
      'destroy',
      'recreate',
      'resize',
      'up',
    ]);
  });

  test('does not repeat a node within a command', () => {
    expect(
      orderSuggestions([
        ['recreate', 'a', 'b'],
        ['recreate', 'b'],
        ['recreate', 'b', 'a'],
      ]),
    ).toEqual([['recreate', 'a', 'b']]);
    expect(orderSuggestions([['recreate', 'a'], ['recreate']])).toEqual([['recreate']]);
    expect(
      orderSuggestions([
        ['up', 'a'],
        ['up', 'b'],
      ]),
    ).toEqual([
      ['up', 'a'],
      ['up', 'b'],
    ]);
  });

  test('keeps commands with different options separate', () => {
    const words = [
      ['resize', 'a'],
      ['resize', '--restart', 'a'],
    ];
    expect(orderSuggestions(words)).toEqual(words);
  });
});

const line = (octet, words) => `    10.10.10.${octet}: { ${words} }\n`;
const top = (vars = '') => `all:
  vars: { vm_image: local-mini, vm_cpu: 1, vm_mem: 256MiB, vm_disk: 1GiB, vm_disks: []${vars} }
  hosts:
`;
const lab = top() + line(10, 'nodename: meta') + line(11, 'nodename: node-1') + line(12, 'nodename: node-2');

/** Manifests that are refused for more than one reason. */
const edits = {
  renamed: top() + line(10, 'nodename: meta') + line(11, 'nodename: other-1') + line(12, 'nodename: node-2'),
  'all renamed': top() + line(10, 'nodename: one') + line(11, 'nodename: two') + line(12, 'nodename: three'),
  'another lab': top(', node_admin_username: ops') + line(20, 'nodename: db-1') + line(21, 'nodename: db-2'),
  'another lab with one name in common':
    top(', node_admin_username: ops') + line(20, 'nodename: db-1') + line(12, 'nodename: node-2'),
  'a new node on a vacated address':
    top() +
    line(10, 'nodename: meta') +
    line(13, 'nodename: node-1') +
    line(12, 'nodename: node-2, vm_image: local-other') +
    line(11, 'nodename: db-1'),
  'every outcome at once':
    top() +
    line(10, 'nodename: meta, vm_cpu: 2') +
    line(11, 'nodename: node-1, vm_image: local-other') +
    line(14, 'nodename: db-1') +
    line(12, 'nodename: db-2'),
  swapped: top() + line(10, 'nodename: meta, vm_cpu: 2') + line(12, 'nodename: node-1') + line(11, 'nodename: node-2'),
  'one gone, one new, and another user':
    top(', node_admin_username: ops') +
    line(10, 'nodename: meta') +
    line(11, 'nodename: node-1') +
    line(13, 'nodename: db-1'),
};

let whole = null;

async function labWith(text) {
  if (whole === null) {
    whole = await cliAfter(lab, 'up');
  }
  const cli = await copyOf(whole);
  cli.manifests.set('paddock.yml', text);
  return cli;
}

const asking = (command) => (/^paddock (?:destroy|recreate)\b/u.test(command) ? `${command} --yes` : command);

/** Runs the commands in order. None may destroy a VM that an earlier command created. */
async function follow(cli, lines, made) {
  for (const next of lines) {
    const before = new Set(cli.host.vms.keys());
    expect(await cli.run(asking(next)), next).toMatchObject({ exit: 0 });
    const ended = [...made].filter((uuid) => !cli.host.vms.has(uuid));
    expect(ended, `${next} ended a new VM`).toEqual([]);
    for (const uuid of cli.host.vms.keys()) if (!before.has(uuid)) made.add(uuid);
  }
}

/** The old names of renamed nodes. Their deletion is the user's decision, so no suggested command includes it. */
const renamed = { renamed: 'node-1', 'all renamed': 'meta node-1 node-2', 'every outcome at once': 'node-2' };

describe.each(Object.entries(edits))('%s', (name, text) => {
  test.each(['up', 'resize --all', 'reload', 'recreate --yes'])(
    '%s: the suggested commands converge in order without destroying a new instance',
    async (command) => {
      const cli = await labWith(text);
      const made = new Set();
      for (let refusals = 0; ; refusals += 1) {
        expect(refusals, 'it leads nowhere').toBeLessThan(4);
        const ended = await cli.run(command);
        if (ended.exit === 0) break;
        expect(ended).toMatchObject({ exit: 4 });
        const decided = refusals === 0 && name in renamed ? [`paddock destroy ${renamed[name]}`] : [];
        const lines = [...decided, ...ended.answer.next];
        expect(lines).not.toEqual([]);
        await follow(cli, lines, made);
      }
      await cli.run('up');
      expect((await cli.run('plan --exit-code')).exit).toBe(0);
    },
  );
});
