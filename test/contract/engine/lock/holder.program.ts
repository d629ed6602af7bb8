import { type LockPorts, acquireLock } from '../../../../src/engine/runtime/lock.ts';
import { createClock, createIdentifiers } from '../../../../src/host/system/clock-ids.ts';
import { createLabDirectory } from '../../../../src/host/state/lab-directory.ts';
import { createLayout } from '../../../../src/host/state/layout.ts';
import { createProcesses } from '../../../../src/host/system/linux.ts';
import { createStateStore } from '../../../../src/host/state/store.ts';
import { createWaitQueue } from '../../../../src/host/state/wait-queue.ts';

// Child process that acquires the lock, reports it and commits. It then releases the lock or holds it until killed.
const [home = '', behaviour = 'release'] = process.argv.slice(2);
const created = createLayout({ env: {}, home, cwd: null, uid: process.getuid?.() ?? 0 });
if (!created.ok) throw new Error(JSON.stringify(created.failures));
const layout = created.value;
const identifiers = createIdentifiers();
const processes = createProcesses();
const clock = createClock();
let isHeld = false;
let backoffMs = 0;
const ports: LockPorts = {
  version: 'test',
  store: createStateStore({ layout, version: 'test', identifiers, processes }),
  home: createLabDirectory(layout),
  clock: {
    ...clock,
    sleep: (ms, signal) => {
      if (!isHeld) backoffMs += ms;
      return clock.sleep(ms, signal);
    },
  },
  events: {
    emit: (event) => {
      if (event.kind === 'waiting') process.stdout.write(`waiting for ${event.what}\n`);
    },
  },
  processes: {
    ...processes,
    checkLiveness: (identity) => {
      const liveness = processes.checkLiveness(identity);
      isHeld = liveness === 'alive';
      return liveness;
    },
  },
  identifiers,
  lockQueue: createWaitQueue(layout),
};

const session = await acquireLock(ports, { command: behaviour, signal: new AbortController().signal });
if (!session.ok) throw new Error(JSON.stringify(session.failures));
process.stdout.write(`owner ${session.value.state.fence.epoch} backoff ${backoffMs}\n`);
if (behaviour === 'keep') setInterval(() => undefined, 1000);
for (let count = 0; count < 3 && behaviour === 'release'; count += 1) {
  const key = `${process.pid}/${count}`;
  const event = { key, at: ports.clock.now(), kind: 'note', node: null, operationId: null, text: key };
  const committed = await session.value.commit((state) => ({ ...state, events: [...state.events, event] }));
  if (!committed.ok) throw new Error(JSON.stringify(committed.failures));
}
if (behaviour === 'release') {
  const released = await session.value.release();
  if (!released.ok) throw new Error(JSON.stringify(released.failures));
}
