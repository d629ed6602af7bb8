import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, describe, expect, test } from 'vitest';
import { paddock } from '../../contract/library/built-library.ts';
import { openLab } from '../../lab/open-lab.ts';
import { oneNode } from '../../lab/two-nodes.ts';

const cli = openLab({ manifest: oneNode });
afterAll(() => cli.close());
const host = { cwd: cli.folder, env: { ...cli.env, TMPDIR: cli.folder } };
const kept = await paddock.openLab({ ...host, file: 'paddock.yml' });
const temporary = await paddock.openLab({ ...host, manifest: oneNode.replace('meta', 'db'), temporary: true });
const meta = kept.node('meta');

const expectReason = (call: Promise<unknown>, reason: string) => expect(call).rejects.toMatchObject({ reason });

describe('two labs in one process', () => {
  test('the CLI finishes an aborted up, while two calls on the other lab take turns', async () => {
    const abortAndFinish = async () => {
      const stop = new AbortController();
      const up = kept.up({ signal: stop.signal, onEvent: ({ kind }) => kind === 'step_changed' && stop.abort() });
      await expectReason(up, 'interrupted');
      expect(cli.state().fence.owner).toBeNull();
      expect(JSON.parse((await cli.run(['up', '--json'])).stdout)).toMatchObject({
        status: 'complete',
        nodes: [{ ready: true }],
      });
    };
    const [first, second] = await Promise.all([temporary.up(), temporary.up(), abortAndFinish()]);
    expect(first.nodes).toMatchObject([{ name: 'db', action: 'created', state: 'running' }]);
    expect(second.nodes).toMatchObject([{ action: 'none' }]);
    const names = await Promise.all([meta.exec(['hostname']), temporary.node('db').exec(['hostname'])]);
    expect(names.map(({ stdout }) => stdout)).toEqual(['meta\n', 'db\n']);
  });

  test('inventory gives the connection variables and the name of the private interface', async () => {
    const inventory = await kept.inventory();
    expect(inventory).toEqual(JSON.parse((await cli.run(['inventory', '--json'])).stdout));
    expect(Object.values(inventory.all.hosts)).toMatchObject([
      { ansible_port: cli.state().nodes.meta.sshPort, paddock_private_interface: 'private0' },
    ]);
    const [{ ssh }] = (await temporary.status()).nodes;
    expect(Object.values((await temporary.inventory()).all.hosts)).toMatchObject([{ ansible_port: ssh.port }]);
  });

  test('exec and copies keep arguments and data unchanged', async () => {
    const result = await meta.exec(['sh', '-c', 'cat; printf "[%s]" "$@" >&2; exit 3', 'sh', '--json', '', '$x'], {
      input: 'é',
    });
    expect(result).toEqual({ exitCode: 3, stdout: 'é', stderr: '[--json][][$x]', truncated: false });
    await expectReason(meta.exec(['sleep', '600'], { signal: AbortSignal.timeout(2000) }), 'interrupted');
    writeFileSync(join(cli.folder, '-a:b'), 'data');
    await meta.upload('-a:b', '/tmp/a b');
    await meta.download('/tmp/a b', 'c:d');
    expect(readFileSync(join(cli.folder, 'c:d'), 'utf8')).toBe('data');
  });

  test('destructive calls need approval', async () => {
    await kept.snapshots.save('clean');
    for (const call of [
      kept.destroy(),
      kept.purge(),
      kept.recreate(),
      kept.snapshots.restore('clean'),
      kept.snapshots.delete('clean'),
    ])
      await expectReason(call, 'confirmation_required');
    await expectReason(kept.destroy({ approve: () => 'no' }), 'declined');
    const bug = new Error('in the callback');
    await expect(kept.destroy({ approve: () => Promise.reject(bug) })).rejects.toBe(bug);
    expect(await kept.snapshots.list()).toMatchObject([{ name: 'clean' }]);
    await kept.snapshots.delete('clean', { approve: ({ lines }) => lines.join().includes('meta') });
    expect(await kept.snapshots.list()).toEqual([]);
  });

  test('a call can be aborted while it waits for approval or for its turn', async () => {
    const stop = new AbortController();
    let asking: Promise<unknown>;
    await new Promise((asked) => {
      asking = kept.destroy({ signal: stop.signal, approve: () => new Promise(() => asked(null)) });
    });
    await expectReason(kept.stop({ signal: AbortSignal.timeout(50) }), 'interrupted');
    expect((await kept.status()).nodes).toMatchObject([{ observed: 'running' }]);
    stop.abort();
    await expectReason(asking, 'interrupted');
  });

  test('changes run in the order of the calls', async () => {
    const results = await Promise.all([
      kept.network.delay('meta', 20, { lossPercent: 5 }),
      kept.network.partition(['meta'], { linkDown: true }),
      kept.network.heal(),
      kept.suspend(),
      kept.resume(),
      kept.resize(),
    ]);
    expect(results).toMatchObject([
      [{ kind: 'delay', node: 'meta', delayMs: 20, lossPercent: 5 }],
      [{ kind: 'delay' }, { kind: 'partition', nodes: ['meta'], linkDown: true }],
      [],
      { nodes: [{ action: 'suspended' }] },
      { nodes: [{ action: 'resumed' }] },
      { operationId: null },
    ]);
  });

  test('disposal interrupts calls and purges only the temporary lab', async () => {
    const sleeping = expectReason(temporary.node('db').exec(['sleep', '600']), 'interrupted');
    await Promise.all([kept.dispose(), temporary[Symbol.asyncDispose](), sleeping]);
    expect(existsSync(temporary.home)).toBe(false);
    expect(cli.vms()).toHaveLength(1);
    expect((await cli.run(['exec', 'meta', 'cat', '/tmp/a b'])).stdout).toBe('data');
  });

  test('a killed worker does not keep the lock', async () => {
    const lab = await paddock.openLab(host);
    let isKilled = false;
    const onEvent = ({ kind }) => {
      if (kind === 'step_changed') isKilled ||= process.kill(cli.state().fence.owner.identity.pid, 'SIGKILL');
    };
    await expectReason(lab.stop({ onEvent }), 'internal_error');
    expect((await lab.stop({ force: true })).nodes).toMatchObject([{ state: 'stopped' }]);
  });
});
