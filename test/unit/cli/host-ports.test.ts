// The ports of the host's loopback interface that the switch of a model host is told to open.
import { describe, expect, test, vi } from 'vitest';
import { refusalLine } from '../../../src/core/network/refusals.ts';
import { copyInto, otherLab, sendFrozen } from '../engine/copy.ts';
import { valueOf } from '../engine/lab.ts';
import { withDocuments } from '../engine/with-documents.ts';
import { modelCli } from './model-cli.ts';
import { runningLab, succeed } from './snapshot-lab.ts';

const step = 'vm_provision: [{ name: s, run: "true" }]';
const manifest = (web = '', db = '', vars = '') => `all:
  vars: { vm_image: local-mini, vm_mem: 256MiB, vm_disks: [], ${vars} }
  hosts:
    10.10.10.10: { nodename: web, ${web} }
    10.10.10.11: { nodename: db, ${db} }
`;
const ports = (value) => `vm_host_ports: ${JSON.stringify(value)}`;

function edit(cli, ...args) {
  cli.manifests.set('paddock.yml', manifest(...args));
  return cli;
}

const vmOf = ({ host }, name = 'web') => [...host.vms.values()].find(({ config }) => config.name === name);
const opened = (cli) => ['web', 'db'].map((name) => vmOf(cli, name).filter.loopbackPorts);
const processes = ({ host }) => [...host.vms.values()].map(({ identity }) => identity.pid);

/** Collects the open ports at the start of each step. */
function watchSteps(cli) {
  const seen = [];
  const { runStep } = cli.ports.guest;
  vi.spyOn(cli.ports.guest, 'runStep').mockImplementation((...args) => {
    seen.push(opened(cli));
    return runStep(...args);
  });
  return seen;
}

describe('vm_host_ports', () => {
  test.each([
    ['', []],
    [ports([]), []],
    [ports(5432), [5432]],
    [ports([8080, '443', 8080, 65_535, 1]), [1, 443, 8080, 65_535]],
    [ports('all'), 'all'],
    [ports('ALL'), 'all'],
    [`${ports([5432])}, vm_internet: false`, [5432]],
    [`${ports([5432])}, vm_internet: [a.test]`, [5432]],
  ])('%j opens %j to that node alone', async (vars, expected) => {
    const cli = await runningLab(manifest(vars));
    expect(opened(cli)).toEqual([expected, []]);
    await succeed(cli, 'plan --exit-code');
  });

  test.each([
    ...[[0], [65_536], [-1]].map((value) => [value, 'out_of_range']),
    ...[[1.5], ['all'], ['80-90'], ['53/udp'], [[80]], true, { a: 1 }].map((value) => [value, 'wrong_type']),
  ])('%j is refused as %s', async (value, reason) => {
    const cli = edit(modelCli(), ports(value));
    expect((await cli.run('up')).answer).toMatchObject({ reason, message: expect.stringContaining('vm_host_ports') });
    expect(cli.state()).toBeNull();
  });

  test.each([
    [[], [5432]],
    [[5432], [6379]],
    [[5432], 'all'],
    ['all', []],
  ])('an edit from %j to %j needs no restart, and precedes the first step', async (from, to) => {
    const cli = edit(await runningLab(manifest(ports(from))), ports(to), '', step);
    const [before, seen] = [processes(cli), watchSteps(cli)];
    expect((await succeed(cli, 'plan')).nodes[0].changes).toMatchObject([{ path: 'vm_host_ports', from, to }]);
    await succeed(cli, 'up');
    expect([seen[0], opened(cli), processes(cli)]).toEqual([[to, []], [to, []], before]);
    await succeed(cli, 'plan --exit-code');
  });

  test('is in force when a new node first boots', async () => {
    const cli = edit(modelCli(), ports([5432]));
    const connect = vi.spyOn(cli.ports.labSwitch, 'connect');
    await succeed(cli, 'up web');
    const given = connect.mock.calls.flatMap(([, { members }]) => members.map(({ filter }) => filter.loopbackPorts));
    expect(new Set(given.map(String))).toEqual(new Set(['5432']));
  });

  test('changes only for the nodes in scope', async () => {
    const cli = edit(await runningLab(manifest(ports([1]), ports([2]))), '', ports([3]));
    await succeed(cli, 'up db');
    expect(opened(cli)).toEqual([[1], [3]]);
    await succeed(cli, 'up web');
    expect(opened(cli)).toEqual([[], [3]]);
  });

  test.each(['restart', 'stop,start', 'suspend,start', 'resize --all'])('%s applies no edit', async (lines) => {
    const cli = edit(await runningLab(manifest(ports([1]))), ports([2]));
    for (const line of lines.split(',')) await succeed(cli, line);
    expect(opened(cli)).toEqual([[1], []]);
    expect((await succeed(cli, 'plan')).nodes[0].changes).toMatchObject([{ from: [1], to: [2] }]);
  });

  test('stays open after up without a manifest', async () => {
    const cli = await runningLab(manifest(ports([1]), 'vm_proxy: "http://localhost:3142"'));
    cli.manifests.clear();
    for (const line of ['stop', 'up']) await succeed(cli, line);
    expect(opened(cli)).toEqual([[1], [3142]]);
  });

  test('is not inherited by a new node of the same name', async () => {
    const cli = edit(await runningLab(manifest('', ports('all'))));
    for (const line of ['destroy db --yes', 'up db']) await succeed(cli, line);
    expect(opened(cli)).toEqual([[], []]);
  });

  test.each([
    [[], [1]],
    ['all', [1]],
    [[1], []],
  ])('stops steps and Ansible commands until up has applied the edit from %j to %j', async (from, to) => {
    const cli = edit(await runningLab(manifest(ports(from))), ports(to), '', step);
    const next = 'paddock up --no-provision web';
    for (const line of ['provision', 'provision web --step s', 'ansible web -m ping', 'ansible-playbook site.yml'])
      expect((await cli.run(line)).answer, line).toMatchObject({ reason: 'up_required', next: [next] });
    expect(cli.host.steps.runs).toEqual([]);
    for (const line of ['provision db', next, 'provision']) await succeed(cli, line);
    expect(cli.host.steps.runs).toEqual(['db s', 'web s']);
  });

  test('is not reopened by the restore of a snapshot', async () => {
    const cli = edit(await runningLab(manifest(ports('all'))), '', ports([1]));
    for (const line of ['snapshot save s', 'up', 'snapshot restore s --yes']) await succeed(cli, line);
    expect(opened(cli)).toEqual([[], [1]]);
    await succeed(cli, 'plan --exit-code');
  });

  test('is kept by a clone, with the port of the proxy', async () => {
    const source = await runningLab(manifest(ports([1]), 'vm_proxy: "http://localhost:3142"'));
    const clone = modelCli(otherLab());
    valueOf(await copyInto(clone.ports, await sendFrozen(source, clone)));
    await succeed(clone, 'start');
    expect(opened(clone)).toEqual([[1], [3142]]);
  });

  test('is recovered as it was last applied', async () => {
    const lost = edit(await runningLab(manifest(ports('all'))), '', ports([1]));
    for (const line of ['up', 'stop']) await succeed(lost, line);
    const cli = edit(modelCli(withDocuments(lost, [])), '', ports([1]));
    for (const line of ['recover --adopt --yes', 'start']) await succeed(cli, line);
    expect(opened(cli)).toEqual([[], [1]]);
    expect((await succeed(cli, 'plan')).nodes).toMatchObject([{ changes: [] }, { changes: [] }]);
  });
});

describe('vm_proxy', () => {
  test.each([
    ['http://127.0.0.1:3142', '', [3142]],
    ['http://localhost:3142/', ports([5432, 80]), [80, 3142, 5432]],
    ['http://[::1]:3142', '', [3142]],
    ['http://10.0.2.2:3142', ports('all'), 'all'],
    ['http://localhost', '', [80]],
    ['socks5://127.0.0.1', '', [1080]],
    ['http://127.0.0.1:3142', 'vm_internet: [packages]', [3142]],
    ['http://proxy.test:3142', '', []],
    ['http://10.10.10.11:3142', '', []],
  ])('%s with %j opens %j', async (proxy, vars, expected) => {
    const cli = await runningLab(manifest(`vm_proxy: "${proxy}", ${vars}`));
    expect(opened(cli)).toEqual([expected, []]);
    await succeed(cli, 'plan --exit-code');
  });

  test.each([
    ['vm_proxy: "http://192.0.2.5:3142"', [3142]],
    ['vm_dns: [192.0.2.6, 192.0.2.5]', [53]],
    ['vm_proxy: "http://192.0.2.6:3142", vm_dns: [192.0.2.6]', []],
    ['vm_dns: [192.0.2.5], vm_internet: [a.test]', []],
  ])('on a host with the address 192.0.2.5, %s opens %j', async (vars, expected) => {
    const cli = edit(modelCli(), vars);
    vi.spyOn(cli.ports.routing, 'addresses').mockReturnValue(['192.0.2.5']);
    for (const line of ['up', 'provision', 'plan --exit-code']) await succeed(cli, line);
    expect(opened(cli)).toEqual([expected, []]);
  });

  test.each(['up', 'provision'])("%s follows the host's variables before its first step", async (command) => {
    const cli = await runningLab(manifest('vm_proxy: host'));
    const seen = watchSteps(cli);
    for (const [env, expected] of [
      [{ http_proxy: 'localhost:3128', HTTPS_PROXY: 'http://127.0.0.1:3129' }, [3128, 3129]],
      [{ all_proxy: 'socks5://127.0.0.1:9050' }, [9050]],
      [{ http_proxy: 'http://proxy.test:3128' }, []],
    ]) {
      seen.length = 0;
      await succeed(edit(modelCli({ ...cli, env }), 'vm_proxy: host'), command);
      expect(seen[0]).toEqual([expected, []]);
    }
  });

  test.each(['up web', 'provision web'])('%s opens the port of an added proxy in its scope', async (line) => {
    const cli = edit(await runningLab(manifest()), '', '', 'vm_proxy: "http://localhost:3142"');
    const seen = watchSteps(cli);
    await succeed(cli, line);
    expect(seen[0]).toEqual([[3142], []]);
  });
});

describe('a refusal to an open node', () => {
  /** A lab with a pending step, during which these destinations are refused. */
  async function refusing(...destinations) {
    const cli = edit(
      await runningLab(manifest('', 'vm_default_route: management')),
      '',
      'vm_default_route: management',
      step,
    );
    const log = destinations.map((destination) => ({
      destination,
      protocol: 'tcp',
      count: 1,
      lastAt: '2999-01-01T00:00:00Z',
    }));
    vi.spyOn(cli.ports.labSwitch, 'readRefusals').mockImplementation(async (logs) =>
      logs.map((path) => (path.includes('/web-') ? log : [])),
    );
    return cli;
  }

  test('is in the log, which names the nodes that bypass the gateway', async () => {
    expect(await succeed(await refusing('10.0.2.2:5432'), 'logs --source network')).toMatchObject({
      refused: [{ node: 'web', destination: '10.0.2.2:5432' }],
      unfiltered: ['db'],
    });
  });

  test.each([
    ['10.0.2.2:5432', ['vm_host_ports: [5432]']],
    ['10.0.2.4:53', ['vm_host_ports: [53]']],
    ['10.0.2.2', null],
    ['169.254.169.254:80', null],
  ])('of %s has the advice %j on its line of the log', (destination, advice) => {
    const line = refusalLine({ node: 'web', destination, protocol: 'tcp', count: 1, lastAt: '2999-01-01T00:00:00Z' });
    expect(line.match(/vm_\w+(?:: \[.*?\])?/gu)).toEqual(advice);
  });

  test.each([
    [['10.0.2.2:5432', '10.0.2.4:5432', '10.0.2.4:6379', '169.254.169.254:80'], ['vm_host_ports: [5432, 6379]']],
    [['169.254.169.254:80', '10.0.2.3:22'], null],
  ])('of %j makes a failed step advise %j', async (destinations, advice) => {
    const cli = await refusing(...destinations);
    cli.host.steps.ends.set('web s', [{ kind: 'exit', status: 7 }]);
    const { reason, message } = (await cli.run('up')).answer;
    expect(reason).toBe('step_failed');
    for (const destination of destinations) expect(message).toContain(destination);
    expect(message.match(/vm_\w+(?:: \[.*?\])?/gu)).toEqual(advice);
  });
});
