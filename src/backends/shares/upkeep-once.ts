// Runs the upkeep of a node's shares for one command, where no watcher does it.
import { readFile, writeFile } from 'node:fs/promises';
import { upkeepScript } from '../../core/shares/upkeep.ts';
import { relaySockets } from '../../core/spec/vm.ts';
import type { VmTarget } from '../../ports/backend.ts';
import type { ShareWatchers } from '../../ports/shares.ts';
import { digestOf, Upkeep } from './upkeep.ts';

export const runUpkeep: ShareWatchers['runUpkeep'] = async (target, config, occasion, runInGuest) => {
  const upkeep = new Upkeep(config);
  // A Git directory that the search has missed would lose its mount.
  const isThorough = occasion === 'setup' || config.shares.some(({ gitTag }) => gitTag !== null);
  const survey = upkeep.prepare(isThorough ? 'start' : 'command', { prunes: occasion === 'setup' });
  const lasting = survey.tasks.filter(
    (task) => task.kind === 'git_settings' || (task.kind === 'polling' && task.isWanted),
  );
  const done = [target.process?.pid, digestOf(lasting)].join();
  if (survey.tasks.length === 0) return [];
  // Most nodes need only settings, which rarely change. Their commands then save a login and a sudo.
  if (lasting.length === survey.tasks.length && (await readFile(doneFile(target), 'utf8').catch(() => '')) === done)
    return [];
  const { problems } = upkeep.judge(
    survey,
    await runInGuest(upkeepScript(config.login.user, survey.tasks)),
    Date.now(),
  );
  await writeFile(doneFile(target), problems.length === 0 ? done : '').catch(() => undefined);
  return problems;
};

/** Names the VM's process and the settings that its guest has. */
function doneFile({ sockets }: VmTarget): string {
  return `${relaySockets(sockets).watcher}.done`;
}
