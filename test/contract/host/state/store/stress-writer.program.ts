import { emptyState } from '../../../../../src/core/state/model.ts';
import { openFileStore } from './open-file-store.ts';

// Child process that commits until the target version is reached and prints the versions that it committed.
const [home = '', goal = '0', keep = '5'] = process.argv.slice(2);
const store = openFileStore(home, {
  keep: Number(keep),
  faults: {
    // Occasionally pause at a critical point, long enough for other writers to prune the base version.
    before: async (point) => {
      if ((point === 'link' || point === 'check') && Math.random() < 0.01)
        await new Promise((resolve) => setTimeout(resolve, 80));
    },
  },
});

const own: number[] = [];
for (;;) {
  const base = await store.read();
  if (!base.ok) throw new Error(JSON.stringify(base.failures));
  const state = base.value ?? emptyState('stress');
  if (state.version >= Number(goal)) break;
  const next = { ...state, fence: { ...state.fence, epoch: state.fence.epoch + 1 } };
  const committed = await store.commit(base.value, next);
  if (committed.ok) own.push(committed.value.version);
  else if (committed.failures[0]?.reason !== 'state_stale') throw new Error(JSON.stringify(committed.failures));
}
process.stdout.write(JSON.stringify(own));
