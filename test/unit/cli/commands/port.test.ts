import { describe, expect, test } from 'vitest';
import { fail, failure } from '../../../../src/core/errors/result.ts';
import { reassignHostPorts } from '../../../../src/engine/assess/host-ports.ts';
import { adopt } from '../../../../src/operations/inspect/adopt.ts';
import { valueOf } from '../../engine/lab.ts';
import { withDocuments } from '../../engine/with-documents.ts';
import { modelCli } from '../model-cli.ts';

const manifest = (db, web) => `
all:
  vars: { vm_image: local-mini, vm_mem: 256MiB, vm_disk: 1GiB, vm_disks: [] }
  hosts:
    10.10.10.10: { nodename: db, vm_ports: ${JSON.stringify(db)} }
    ${web === undefined ? '' : `10.10.10.11: { nodename: web, vm_ports: ${JSON.stringify(web)} }`}
`;

/** `busy` holds the ports of other programs. */
function withHelpers(cli) {
  const busy = new Set();
  const { checkPort } = cli.ports.resources;
  cli.ports.resources.checkPort = async (address, port) => (busy.has(port) ? 'taken' : checkPort(address, port));
  const succeed = async (line) => {
    const { exit, answer } = await cli.run(line);
    expect(exit, `${line}: ${JSON.stringify(answer)}`).toBe(0);
    return answer;
  };
  const edit = (...ports) => cli.manifests.set('paddock.yml', manifest(...ports));
  return {
    ...cli,
    busy,
    succeed,
    edit,
    up: (...ports) => edit(...ports) && succeed('up'),
    port: async (words) => (await succeed(`port ${words}`)).hostPort,
    warnings: (reason) => cli.ports.seen.flatMap(({ warning }) => (warning?.reason === reason ? [warning] : [])),
    async expectNoDrift() {
      for (const node of (await succeed('plan')).nodes) expect(node).toMatchObject({ settled: true, changes: [] });
      expect((await succeed('up')).operationId).toBeNull();
    },
  };
}

async function labWith(...ports) {
  const cli = withHelpers(modelCli());
  await cli.up(...ports);
  return cli;
}

test('port uses the control node if none is named', async () => {
  const cli = await labWith(['15432:5432', '15353:5353/udp'], ['25432:5432']);
  expect(await cli.succeed('port 5432')).toMatchObject({ node: 'db', hostPort: 15_432 });
  expect([await cli.port('5353/udp'), await cli.port('web 5432')]).toEqual([15_353, 25_432]);
  expect(await cli.succeed('port')).toEqual(await cli.succeed('port db'));
  expect(await cli.succeed('port web')).toMatchObject({ node: 'web', forwards: [{ hostPort: 25_432 }] });
  expect((await cli.run('port 65536')).answer.reason).toBe('usage_error');
});

describe('an automatic port', () => {
  test('is planned without choosing a port', async () => {
    const cli = withHelpers(modelCli());
    cli.ports.resources.checkPort = cli.ports.resources.freeLoopbackPort = () => expect.unreachable();
    cli.edit([5432, '53/udp']);
    const planned = await cli.succeed('plan');
    expect(planned.nodes).toMatchObject([{ ports: ['127.0.0.1:auto:53/udp', '127.0.0.1:auto:5432'] }]);
    cli.edit(['auto:53/UDP', { guest: 5432 }]);
    expect((await cli.succeed('plan')).nodes).toEqual(planned.nodes);
    expect(cli.state()).toBeNull();
  });

  test('differs from every other port of the lab', async () => {
    const cli = await labWith(['80-81', '40003:82'], ['80-81', '40005:82']);
    const { nodes } = await cli.succeed('status');
    const used = nodes.flatMap(({ ports, ssh }) => [ssh.port, ...ports.map((each) => Number(each.split(':')[1]))]);
    expect(new Set(used).size).toBe(8);
    await cli.expectNoDrift();
  });

  test.each([
    [['stop', 'start']],
    [['stop', 'up']],
    [['restart']],
    [['reload']],
    [['suspend', 'resume']],
    [['recreate --yes db']],
    [['snapshot save base', 'snapshot restore --yes base']],
  ])('survives %j', async (lines) => {
    const cli = await labWith([5432, '53/udp']);
    const before = await cli.succeed('port db');
    for (const line of lines) await cli.succeed(line);
    expect(await cli.succeed('port db')).toEqual(before);
    expect(cli.warnings('forward_moved')).toEqual([]);
    await cli.expectNoDrift();
  });

  test('survives edits of other forwards, and is forgotten with its own', async () => {
    const cli = await labWith([5432]);
    const port = await cli.port('db 5432');
    expect((await cli.up([80, '8080:81', 5432])).steps).toMatchObject([{ kind: 'forward_ports' }]);
    expect(await cli.port('db 5432')).toBe(port);
    await cli.expectNoDrift();
    await cli.up(['8080:81']);
    expect(cli.state().lab.applied.db).not.toHaveProperty('hostPorts');
  });

  test('does not inherit the fixed port that it replaces, and can be pinned without a step', async () => {
    const cli = await labWith(['8080:80']);
    await cli.up([80]);
    const port = await cli.port('db 80');
    expect(port).not.toBe(8080);
    expect((await cli.up([`${port}:80`])).steps).toEqual([]);
    await cli.expectNoDrift();
  });

  test('moves if it is busy at a start, and stays there', async () => {
    const cli = await labWith([80, 5432]);
    const [web, old] = [await cli.port('db 80'), await cli.port('db 5432')];
    await cli.succeed('stop');
    cli.busy.add(old);
    await cli.succeed('start');
    const to = await cli.port('db 5432');
    expect(to).not.toBe(old);
    expect(cli.warnings('forward_moved')).toMatchObject([{ forward: `127.0.0.1:${old}:5432`, to }]);
    cli.busy.clear();
    await cli.succeed('restart');
    expect([await cli.port('db 80'), await cli.port('db 5432')]).toEqual([web, to]);
    await cli.expectNoDrift();
  });

  test('moves if it is taken between the check and the launch', async () => {
    const cli = await labWith([5432]);
    const port = await cli.port('db 5432');
    const { launch } = cli.ports.hypervisor;
    cli.ports.hypervisor.launch = async (permit, config, ...rest) => {
      if (config.management.forwards[0].hostPort !== port) return launch(permit, config, ...rest);
      cli.busy.add(port);
      return fail(failure('port_taken', { address: '127.0.0.1', port, holder: null }));
    };
    await cli.succeed('restart');
    expect(await cli.port('db 5432')).not.toBe(port);
  });

  test('yields to a fixed forward, unless another running node holds it', async () => {
    const cli = await labWith([80], []);
    const first = await cli.port('db 80');
    await cli.up([80, `${first}:81`], []);
    const second = await cli.port('db 80');
    expect([await cli.port('db 81'), second === first]).toEqual([first, false]);
    cli.edit([80, `${first}:81`], [`${second}:80`]);
    expect((await cli.run('up')).answer.reason).toBe('port_taken');
    await cli.succeed('stop');
    await cli.succeed('up');
    expect(await cli.port('web 80')).toBe(second);
    expect(await cli.port('db 80')).not.toBe(second);
  });

  test('on an address that the host lacks is refused before anything is created', async () => {
    const cli = withHelpers(modelCli());
    cli.ports.resources.checkPort = async (address) => (address === '192.0.2.1' ? 'no such address' : null);
    cli.edit(['192.0.2.1::80']);
    expect((await cli.run('up')).answer).toMatchObject({ reason: 'port_unusable', left: 'nothing' });
  });

  test('of a running node survives the loss of the state', async () => {
    const made = await labWith([5432]);
    const port = await made.port('db 5432');
    const cli = withHelpers(modelCli(withDocuments(made, [])));
    valueOf(await adopt(cli.ports, { yes: true, dryRun: false, signal: new AbortController().signal }));
    await cli.succeed('restart');
    await cli.up([5432]);
    expect(await cli.port('db 5432')).toBe(port);
  });
});

describe('the forwards of a copy', () => {
  /** Reassigns the ports of a stopped lab, while its source holds port 8080. */
  async function reassign(cli) {
    await cli.succeed('stop');
    const state = cli.state();
    const reserved = [state.nodes.db.sshPort];
    const db = valueOf(await reassignHostPorts(cli.ports, state.lab.applied.db, reserved));
    const next = { ...state, version: state.version + 1, lab: { ...state.lab, applied: { db } } };
    valueOf(await cli.store.commit(state, next));
    expect(reserved).toEqual(expect.arrayContaining(Object.values(db.hostPorts)));
    cli.busy.add(8080);
    await cli.succeed('start');
  }

  test('move without drift, until the forward is edited', async () => {
    const cli = await labWith(['8080:80', 5432]);
    const automatic = await cli.port('db 5432');
    await reassign(cli);
    const to = await cli.port('db 80');
    expect(await cli.port('db 5432')).not.toBe(automatic);
    expect(cli.warnings('forward_moved_in_copy')).toMatchObject([{ forward: '127.0.0.1:8080:80', to }]);
    await cli.expectNoDrift();
    await cli.up(['8080:80', 81]);
    await cli.succeed('recreate --yes db');
    expect(await cli.port('db 80')).toBe(to);
    await cli.up(['8081:80']);
    expect(await cli.port('db 80')).toBe(8081);
    cli.edit(['8080:80']);
    expect((await cli.run('up')).answer.reason).toBe('port_taken');
  });

  test('move again if another copy chose the same port', async () => {
    const cli = await labWith(['8080:80']);
    await reassign(cli);
    const first = await cli.port('db 80');
    await cli.succeed('stop');
    cli.busy.add(first);
    await cli.succeed('start');
    expect([8080, first]).not.toContain(await cli.port('db 80'));
    await cli.expectNoDrift();
  });
});

describe('port', () => {
  test('selects by guest port and protocol, and prefers the plain forward', async () => {
    const cli = await labWith(['1053:53', '2053:53/udp', '7000:10.10.10.10:80', '0.0.0.0:7001:80', '7002:80']);
    expect(await cli.succeed('port db 53/UDP')).toMatchObject({
      node: 'db',
      running: true,
      hostAddress: '127.0.0.1',
      hostPort: 2053,
      guestAddress: '10.0.2.15',
      guestPort: 53,
      protocol: 'udp',
    });
    expect([await cli.port('db 53'), await cli.port('db 53/tcp'), await cli.port('all 80')]).toEqual([
      1053, 1053, 7002,
    ]);
    const { forwards } = await cli.succeed('port db');
    expect(forwards.map(({ hostPort }) => hostPort)).toEqual([1053, 2053, 7002, 7001, 7000]);
  });

  test('gives the remembered port of a stopped node, with a warning', async () => {
    const cli = await labWith([5432]);
    const hostPort = await cli.port('db 5432');
    await cli.succeed('stop');
    expect(await cli.succeed('port db 5432')).toMatchObject({ running: false, hostPort });
    expect(cli.warnings('forwards_not_open')).toHaveLength(1);
  });

  test('advises an entry that reaches a server on localhost', async () => {
    const cli = await labWith([]);
    const [entry] = /(?<=")[^"]*localhost:[^"]*/u.exec((await cli.run('port db 9090')).answer.message);
    await cli.up([entry]);
    expect(await cli.succeed('port db 9090')).toMatchObject({ guestAddress: '127.0.0.1', guestPort: 9090 });
  });

  test.each([
    ['db 81', 'port_not_forwarded'],
    ['db 80/udp', 'port_not_forwarded'],
    ['db 0', 'usage_error'],
    ['db 65536', 'usage_error'],
    ['db 8080:80', 'usage_error'],
    ['dv 80', 'unknown_node'],
    ['all 80', 'group_ambiguous'],
  ])('%s fails with %s', async (words, reason) => {
    const cli = await labWith([80], []);
    expect((await cli.run(`port ${words}`)).answer.reason).toBe(reason);
  });
});
