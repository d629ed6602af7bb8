// Tests a replicated service on three VMs. The lab boots once, and the tests run side by side on their own clones.
import { type Lab, openLab } from 'paddock';
import { afterAll, beforeAll, expect, test as baseTest, vi } from 'vitest';

vi.setConfig({ hookTimeout: 300_000, testTimeout: 300_000 });

const replicas = ['db-1', 'db-2', 'db-3'];
let source: Lab;

beforeAll(async () => {
  source = await openLab({ cwd: import.meta.dirname, file: 'paddock.yml', temporary: true, disposeOnExit: true });
  await source.up();
  for (const name of replicas) {
    await source.node(name).upload('register.sh', '/tmp/register.sh');
    expect(await register(source, name, 'start')).toMatchObject({ exitCode: 0, stderr: '' });
  }
  await expectAnswers(source, 'leader', ['db-1', 'db-1', 'db-1']);
  await source.snapshots.save('clean');
  // Clones need only the snapshot.
  await source.stop({ force: true });
});

afterAll(() => source?.dispose());

/** Gives each test a running copy of the cluster, and deletes it afterwards. */
const test = baseTest.extend<{ lab: Lab }>({
  lab: async ({ signal }, use) => {
    const lab = await source.clone({ snapshot: 'clean', signal });
    try {
      await expectAnswers(lab, 'leader', ['db-1', 'db-1', 'db-1']);
      await use(lab);
    } finally {
      await lab.dispose();
    }
  },
});

test.concurrent('the majority elects a new leader, and the old leader catches up', async ({ lab }) => {
  await lab.network.partition(['db-1']);
  await expectAnswers(lab, 'leader', ['none', 'db-2', 'db-2']);
  expect(await register(lab, 'db-1', 'put', 'lost')).toMatchObject({ exitCode: 1, stderr: 'not the leader\n' });
  expect(await register(lab, 'db-2', 'put', 'kept')).toMatchObject({ exitCode: 0 });
  await expectAnswers(lab, 'get', ['empty', 'kept', 'kept']);

  await lab.network.heal();
  await expectAnswers(lab, 'get', ['kept', 'kept', 'kept']);
});

test.concurrent('a write reaches every replica', async ({ lab }) => {
  await expectAnswers(lab, 'get', ['empty', 'empty', 'empty']);
  expect(await register(lab, 'db-1', 'put', 'hello')).toMatchObject({ exitCode: 0 });
  await expectAnswers(lab, 'get', ['hello', 'hello', 'hello']);
});

function register(lab: Lab, node: string, ...args: string[]) {
  return lab.node(node).exec(['sh', '/tmp/register.sh', ...args]);
}

/** Waits until the three replicas give these answers. */
async function expectAnswers(lab: Lab, query: string, answers: string[]) {
  const ask = () => Promise.all(replicas.map(async (name) => (await register(lab, name, query)).stdout.trim()));
  await vi.waitFor(async () => expect(await ask()).toEqual(answers), { timeout: 60_000, interval: 1000 });
}
