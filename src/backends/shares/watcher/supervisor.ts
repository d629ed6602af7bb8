// Starts and queries the watchers in a lab's service. The contract is documented in ports/shares.ts.
import { join } from 'node:path';
import { ok } from '../../../core/errors/result.ts';
import { gitEnvironment } from '../../../host/git/settings.ts';
import type { VmTarget } from '../../../ports/backend.ts';
import type { ShareWatchers, WatcherReport } from '../../../ports/shares.ts';
import { directoryOf, query, serveVm } from '../../service/supervisor.ts';
import { createMountPoints, identifyMountPoint } from '../contents.ts';
import { runUpkeep } from '../upkeep-once.ts';

/** A guest that does not answer delays each reply. */
const replyTimeoutsMs = { hold: 35_000, prepare: 10_000, inspect: 25_000 };

interface WatcherHost {
  /** The directory of the bundles. */
  readonly bundles: string;
  readonly env: { readonly [name: string]: string | undefined };
}

export function createShareWatchers({ bundles, env }: WatcherHost): ShareWatchers {
  return {
    async start(target, config) {
      const started = await serveVm(target, 'startWatcher', { config, script: join(bundles, 'watcher.cjs') });
      return started.ok ? ok(undefined) : started;
    },
    async hold(target) {
      await ask(target, 'hold');
    },
    prepare: async (target) => (await ask(target, 'prepare'))?.upkeep ?? null,
    inspect: (target) => ask(target, 'inspect'),
    async stop(target) {
      await query(directoryOf(target), 'stopWatcher', { uuid: target.uuid }, { timeoutMs: replyTimeoutsMs.prepare });
    },
    gitEnvironment: gitEnvironment(env),
    createMountPoints,
    identifyMountPoint,
    runUpkeep,
  };
}

function ask(target: VmTarget, method: keyof typeof replyTimeoutsMs): Promise<WatcherReport | null> {
  const request = { uuid: target.uuid, method, pid: process.pid };
  return query(directoryOf(target), 'askWatcher', request, { timeoutMs: replyTimeoutsMs[method] });
}
