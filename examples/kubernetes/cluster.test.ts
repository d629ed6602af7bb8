// Gives each test its own clone of a running Kubernetes cluster. The host needs kubectl.
import { execFile } from 'node:child_process';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { type Lab, openLab } from 'paddock';
import { afterAll, beforeAll, expect, test as baseTest, vi } from 'vitest';

type Kubectl = (...args: string[]) => Promise<string>;

// These limits allow for software emulation.
vi.setConfig({ hookTimeout: 60 * 60_000, testTimeout: 20 * 60_000 });
const polling = { timeout: 8 * 60_000, interval: 3000 };

const cwd = import.meta.dirname;
let source: Lab;

beforeAll(async () => {
  source = await openLab({ cwd, file: 'paddock.yml', temporary: true, disposeOnExit: true });
  await source.up();
  await source.snapshots.save('ready');
  // Clones need only the snapshot.
  await source.stop({ force: true });
});

afterAll(() => source?.dispose());

const test = baseTest.extend<{ lab: Lab; kubectl: Kubectl }>({
  lab: async ({ signal }, use) => {
    const lab = await source.clone({ snapshot: 'ready', signal });
    await use(lab);
    await lab.dispose();
  },
  kubectl: async ({ lab }, use) => {
    const directory = await mkdtemp(join(tmpdir(), 'kubectl-'));
    const config = join(directory, 'config');
    await run('sh', 'kubeconfig.sh', config, '--home', lab.home);
    await use((...args) => run('kubectl', '--kubeconfig', config, '--cache-dir', directory, ...args));
    await rm(directory, { recursive: true });
  },
});

test('a Service leads to a pod on the other node', async ({ kubectl }) => {
  await kubectl('create', '--filename=workload.yaml');
  await expect.poll(() => answeringNode(kubectl), polling).toBe('worker-1');
});

test('a pod is replaced after its node loses power', async ({ lab, kubectl }) => {
  await kubectl('create', '--filename=workload.yaml');
  await expect.poll(() => answeringNode(kubectl), polling).toBe('worker-1');

  await lab.stop({ nodes: ['workers'], force: true });
  await expect.poll(() => answeringNode(kubectl), polling).toBe('control');
});

/** Calls the Service by its name from the client pod, and returns the node of the pod that answered. */
async function answeringNode(kubectl: Kubectl): Promise<string> {
  const pod = await kubectl('exec', 'client', '--', 'timeout', '20', 'wget', '-qO-', 'http://web');
  return kubectl('get', `pod/${pod}`, '--output=jsonpath={.spec.nodeName}');
}

async function run(program: string, ...args: string[]): Promise<string> {
  const { stdout } = await promisify(execFile)(program, args, { cwd, timeout: 120_000 });
  return stdout.trim();
}
