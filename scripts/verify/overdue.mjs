// Chooses the files of the full tier that have waited longest for a run.
import { estimateSeconds } from './queue.mjs';
import { weightOf } from './weights.mjs';

/**
 * `history` lists the commits, starting with the current commit. A pass at an unlisted commit counts as no pass. Of the files
 * that have waited equally long, the longest come first. The first file runs even if it exceeds the time, so that
 * every file gets its turn.
 */
export function chooseOverdue(files, { durations, history, minutes, cores }) {
  const waiting = files.map((file) => {
    const index = history.indexOf(durations[file]?.passedAt);
    return { file, waitedCommits: index === -1 ? history.length : index, ...weightOf(file, durations) };
  });
  waiting.sort((a, b) => b.waitedCommits - a.waitedCommits || b.seconds - a.seconds);
  const chosen = [];
  for (const task of waiting.filter(({ waitedCommits }) => waitedCommits > 0))
    if (chosen.length === 0 || estimateSeconds([...chosen, task], cores) <= minutes * 60) chosen.push(task);
  return chosen.map(({ file }) => file);
}
