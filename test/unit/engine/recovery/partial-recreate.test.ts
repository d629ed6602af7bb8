import { beforeAll, describe, expect, test } from 'vitest';
import { cliAfter, copyOf } from '../../cli/model-cli.ts';

const lab = (user, more = '') => `all:
  vars: { node_admin_username: ${user}, vm_image: local-mini, vm_cpu: 1, vm_mem: 256MiB, vm_disk: 2GiB, vm_disks: [] }
  hosts:
    10.10.10.10: { nodename: a }
    10.10.10.11: { nodename: b }
    10.10.10.12: { nodename: c }
${more}`;
const diskFull = [{ reason: 'disk_full', path: '/home', mountPoint: '/' }];

let before;

beforeAll(async () => {
  before = await cliAfter(lab('dba'), 'up');
  before.manifests.set('paddock.yml', lab('ops'));
});

/** Only the other nodes have been recreated with the new login user. */
async function leftBehind(...names) {
  const cli = await copyOf(before);
  for (const name of names) cli.host.failing.set(`launch ${name}`, diskFull);
  const next = [`paddock recreate ${names.join(' ')}`];
  expect(await cli.run('recreate --yes')).toMatchObject({ exit: 5, answer: { next } });
  return cli;
}

const instancesOf = (cli) =>
  Object.fromEntries(Object.values(cli.state()?.nodes ?? {}).map(({ name, uuid }) => [name, uuid]));

describe('a partially completed recreate of the whole lab', () => {
  test.each([[['a']], [['a', 'c']]])('is finished by the suggested command for only %j', async (names) => {
    const cli = await leftBehind(...names);
    const lives = instancesOf(cli);
    expect((await cli.run(`recreate ${names.join(' ')} --yes`)).exit).toBe(0);
    const changed = Object.entries(instancesOf(cli)).flatMap(([name, uuid]) => (lives[name] === uuid ? [] : [name]));
    expect(changed).toEqual(names);
    expect(cli.state()?.lab?.envelope.user).toBe('ops');
    expect((await cli.run('up')).exit).toBe(0);
    expect(await cli.run('plan --exit-code')).toMatchObject({ exit: 0 });
  });

  test.each(['up', 'up a', 'reload', 'resize --all', 'recreate a --yes'])(
    '%s does not list nodes that were already recreated',
    async (line) => {
      const cli = await leftBehind('a', 'c');
      expect(await cli.run(line)).toMatchObject({ exit: 4, answer: { next: ['paddock recreate a c'] } });
      const { answer } = await cli.run('plan');
      expect(answer.nodes).toMatchObject([{ next: 'paddock recreate a c' }, {}, { next: 'paddock recreate a c' }]);
    },
  );

  test('a new node is blocked only by the outdated nodes', async () => {
    const cli = await leftBehind('a');
    cli.manifests.set('paddock.yml', lab('ops', '    10.10.10.13: { nodename: d }\n'));
    expect(await cli.run('up d')).toMatchObject({ exit: 4, answer: { next: ['paddock recreate a'] } });
    expect((await cli.run('recreate a --yes')).exit).toBe(0);
    expect((await cli.run('up d')).exit).toBe(0);
  });

  test('the previous manifest reverts the recreated nodes', async () => {
    const cli = await leftBehind('a');
    cli.manifests.set('paddock.yml', lab('dba'));
    expect(await cli.run('up')).toMatchObject({ exit: 4, answer: { next: ['paddock recreate b c'] } });
    expect((await cli.run('recreate b c --yes')).exit).toBe(0);
    expect(await cli.run('plan --exit-code')).toMatchObject({ exit: 0 });
  });
});
