/**
 * The goal of each row, as a ratio to its baseline, or in the row's unit if it has no baseline. The goal of a throughput
 * is a minimum. A row has a goal only if Paddock's own code decides its result, and not the emulation of a guest. Only the
 * memory has a fixed limit, because times depend on the host.
 */
export const targets = {
  memory: { goal: 100, limit: 150 },
  firstExec: { goal: 1.2 },
  firstAnswer: { goal: 500 },
  devIdle: { goal: 2 },
  steps: { goal: 0.6 },
  finishedSteps: { goal: 1.05 },
  ansible: { goal: 2 },
  rehearsal: { goal: 1.3 },
  gitStatusAfterHost: { goal: 1.2 },
  privateStatus: { goal: 2 },
  privateStatusMemory: { goal: 150, limit: 150 },
  remoteStatus: { goal: 0.7 },
  watchEvent: { goal: 300 },
  watchMemory: { goal: 150, limit: 150 },
  watchIdle: { goal: 5 },
  gateway: { goal: 0.9 },
  filter: { goal: 0.95 },
};
