/** @module-tag root */
// Follows the README of examples/kubernetes against local sources. The cases share one cluster and run in order.
import { existsSync, statSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { debianSkipReason } from '../../lab/images/debian-image.ts';
import { assertNoFailedUnit } from '../../lab/guest/failed-units.ts';
import { serveKubernetes } from '../../lab/kubernetes/sources.ts';
import { copyExample, installPackages } from '../../lab/packages/example-lab.ts';
import { withRealQemu } from '../../lab/with-real-qemu.ts';

const timeoutMs = 60 * 60_000;
const polling = { timeout: 20 * 60_000, interval: 5000 };
const readyNodes = ['control 10.10.70.10 True', 'worker-1 10.10.70.11 True'];

let lab;
let sources;
let spawn;

async function run(...argv) {
  const { exit, stdout, stderr } = await spawn(argv, timeoutMs).finished;
  if (exit !== 0) throw new Error(`${argv.join(' ')} exited with ${exit}:\n${stdout}${stderr}`);
  return stdout.trim();
}

const kubectl = (...args) => run('timeout', '120', 'kubectl', '--kubeconfig=kubeconfig', '--cache-dir=cache', ...args);

async function listNodes() {
  const { items } = JSON.parse(await kubectl('get', 'nodes', '--output=json'));
  return items.map(({ metadata, status }) => {
    const { address } = status.addresses.find(({ type }) => type === 'InternalIP');
    return `${metadata.name} ${address} ${status.conditions.find(({ type }) => type === 'Ready').status}`;
  });
}

/** The client calls the Service, and the pod that answers pings the client. Returns the node of that pod. */
async function exchangeBetweenPods() {
  const pod = await kubectl('exec', 'client', '--', 'timeout', '20', 'wget', '-qO-', 'http://web');
  const client = await kubectl('get', 'pod/client', '--output=jsonpath={.status.podIP}');
  await kubectl('exec', pod, '--', 'ping', '-c1', client);
  return kubectl('get', `pod/${pod}`, '--output=jsonpath={.spec.nodeName}');
}

async function printDuration(name, action) {
  const start = performance.now();
  await action();
  process.stdout.write(`${name}: ${((performance.now() - start) / 1000).toFixed(1)} s\n`);
}

withRealQemu(() => {
  describe.skipIf(debianSkipReason !== null)('examples/kubernetes', { timeout: timeoutMs }, () => {
    beforeAll(async () => {
      lab = copyExample('kubernetes');
      sources = await serveKubernetes(lab, 'local-debian');
      spawn = installPackages(lab);
      symlinkSync(sources.kubectl, join(lab.folder, 'node_modules', '.bin', 'kubectl'));
    }, timeoutMs);

    afterAll(async () => {
      sources?.stop();
      await lab?.close();
    });

    test('from an empty cache, both nodes become ready with their inventory addresses', async () => {
      await printDuration('first up', async () => {
        expect(JSON.parse(await run('paddock', 'up', '--json')).cache).toMatchObject({
          result: 'miss',
          notSaved: null,
        });
      });
      await run('sh', 'kubeconfig.sh', 'kubeconfig');
      expect(await listNodes()).toEqual(readyNodes);
      expect(statSync(join(lab.folder, 'kubeconfig')).mode & 0o777).toBe(0o600);
      expect(existsSync(join(lab.folder, '.kube'))).toBe(false);
      await printDuration('snapshot', () => run('paddock', 'snapshot', 'save', 'ready'));
      await run('paddock', 'stop', '--force');
    });

    test.each(['first', 'second'])('the %s clone answers kubectl', async (name) => {
      await printDuration(`${name} clone, until kubectl answers`, async () => {
        await printDuration(`${name} clone`, () => run('paddock', 'clone', name, '--snapshot', 'ready'));
        await run('sh', 'kubeconfig.sh', 'kubeconfig', '--home', lab.named(name).home);
        expect(await listNodes()).toEqual(readyNodes);
      });
      await run('paddock', 'purge', '--home', lab.named(name).home, '--yes');
    });

    test('the tests of the example pass from the cache, and leave no lab', async () => {
      const before = sources.lines.length;
      const report = await run('vitest', 'run', '--reporter=verbose');
      process.stdout.write(`${report}\n`);
      expect(report).toContain('2 passed (2)');
      expect(sources.lines.slice(before).filter((path) => !path.startsWith('/v2/e2e-test-images/'))).toEqual([]);
      expect(lab.vms()).toEqual([]);
    });

    test('pods reach each other after a restart of both nodes', async () => {
      await run('paddock', 'snapshot', 'restore', 'ready', '--yes');
      await run('sh', 'kubeconfig.sh', 'kubeconfig');
      await kubectl('create', '--filename=workload.yaml');
      await expect.poll(exchangeBetweenPods, polling).toBe('worker-1');
      // Otherwise, a worker that is slow to return would lose its pod to the control plane.
      await kubectl('cordon', 'control');

      await printDuration('restart, until the pods answer', async () => {
        await run('paddock', 'restart');
        await run('sh', 'kubeconfig.sh', 'kubeconfig');
        await expect.poll(exchangeBetweenPods, polling).toBe('worker-1');
      });
      expect(await listNodes()).toEqual(readyNodes);
      for (const node of ['control', 'worker-1']) await assertNoFailedUnit(lab, node);
    });
  });
});
