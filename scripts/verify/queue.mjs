// Decides when each task runs. A task has an expected duration in `seconds`, and a weight from weights.mjs.

const maxDebianGuests = 4;

/**
 * Starts the longest waiting task that fits, whenever there is one. Tasks that fill the machine come first and keep their
 * order, because later the other cores would idle until the machine is empty. After an abort, no further task starts.
 */
export async function runQueue(tasks, { cores, signal }, runTask) {
  const waiting = inStartOrder(tasks, cores);
  const running = new Map();
  while (waiting.length > 0 && !signal.aborted) {
    const index = findStartable(waiting, [...running.keys()], cores);
    if (index === -1) {
      await Promise.race(running.values());
      continue;
    }
    const [task] = waiting.splice(index, 1);
    const ended = runTask(task).then(() => running.delete(task));
    running.set(task, ended);
  }
  await Promise.all(running.values());
}

function inStartOrder(tasks, cores) {
  return [
    ...tasks.filter((task) => task.cores >= cores),
    ...tasks.filter((task) => task.cores < cores).sort((a, b) => b.seconds - a.seconds),
  ];
}

function findStartable(waiting, running, cores) {
  return waiting.findIndex((task) => running.length === 0 || fitTogether([task, ...running], cores));
}

function fitTogether(tasks, cores) {
  const total = (key) => tasks.reduce((sum, task) => sum + task[key], 0);
  const mayStarve = tasks.some((task) => task.needsOwnCores) && tasks.some((task) => task.hasLoadPeaks);
  return total('cores') <= cores && total('debianGuests') <= maxDebianGuests && !mayStarve;
}
