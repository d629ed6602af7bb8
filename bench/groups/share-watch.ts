// The cost of `watch`, in a mini node whose share has 100,000 files: the time from an edit to its event, and the
// memory and idle CPU time of the lab's service with its children.
import { once } from 'node:events';
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { servicePids } from '../../test/lab/processes/lab-service.ts';
import { installPython } from '../../test/lab/shares/host-programs.ts';
import { followEvents, installTools, watchManifest } from '../../test/lab/shares/share-watch.ts';
import { cpuMs } from '../cpu-time.ts';
import { openMiniLab, run } from '../labs.ts';
import type { Options } from '../options.ts';
import type { Measurement, Suite } from '../runner.ts';
import { targets } from '../targets.mjs';

const [groups, directoriesEach, filesEach] = [100, 50, 20];
const editsPerRound = 10;
const idleSeconds = 15;

export function shareWatchSuites({ guestRounds }: Options): Suite[] {
  const watch: Measurement = {
    groups: ['share', 'share-watch'],
    rounds: guestRounds,
    rows: [
      { name: 'From a host edit to its event in the guest', series: 'event', target: targets.watchEvent },
      { name: 'Peak memory for watching 100,000 files', series: 'memory', unit: 'MiB', target: targets.watchMemory },
      { name: 'CPU time per idle second for watching 100,000 files', series: 'idle', target: targets.watchIdle },
    ],
    async open(subject) {
      const lab = await openMiniLab(subject, { manifest: watchManifest() });
      createTree(join(lab.folder, 'src'));
      await run(lab, ['up']);
      await installTools(lab);
      await installPython(lab, 'meta');
      const events = await followEvents(lab, '/src/0/0');
      const [watcher] = servicePids(lab);
      const pids = [
        watcher,
        ...readdirSync(`/proc/${watcher}/task`).flatMap((task) =>
          readProcess(watcher, `task/${task}/children`).split(' ').filter(Boolean).map(Number),
        ),
      ];
      // The first scan ends, and V8 collects its garbage.
      await sleep(2 * idleSeconds * 1000);
      return async (round) => {
        const beforeMs = cpuMs(pids);
        await sleep(idleSeconds * 1000);
        subject.record('idle', (cpuMs(pids) - beforeMs) / idleSeconds);
        const timesMs = [];
        for (let edit = 0; edit < editsPerRound; edit += 1) {
          const startedMs = performance.now();
          writeFileSync(join(lab.folder, 'src/0/0/0.js'), `${round}.${edit}`);
          await once(events.command.child.stdout, 'data', { signal: AbortSignal.timeout(60_000) });
          timesMs.push(performance.now() - startedMs);
          await events.expectText('/src/0/0/0.js', `${round}.${edit}`);
          await sleep(300);
        }
        subject.record('event', sum(timesMs) / editsPerRound);
        subject.record('memory', sum(pids.map(peakMemoryMiB)));
      };
    },
  };
  return [[watch]];
}

function createTree(root: string): void {
  for (let index = 0; index < groups * directoriesEach; index += 1) {
    const directory = join(root, String(index % groups), String(Math.floor(index / groups)));
    mkdirSync(directory, { recursive: true });
    for (let file = 0; file < filesEach; file += 1) writeFileSync(join(directory, `${file}.js`), '');
  }
  writeFileSync(join(root, '.gitignore'), 'node_modules/\ndist/\n*.log\n');
}

function readProcess(pid: number, name: string): string {
  return readFileSync(`/proc/${pid}/${name}`, 'utf8');
}

function peakMemoryMiB(pid: number): number {
  return Number(/^VmHWM:\s*(\d+)/mu.exec(readProcess(pid, 'status'))[1]) / 1024;
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}
