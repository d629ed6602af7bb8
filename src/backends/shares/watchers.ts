// Starts and queries the watchers in a lab's service. The contract is documented in ports/shares.ts.
import { join } from 'node:path';
import { ok, type Result } from '../../core/errors/result.ts';
import { gitEnvironment } from '../../host/git/settings.ts';
import type { VmTarget } from '../../ports/backend.ts';
import type { LabLocations, ShareWatchers, WatcherReport } from '../../ports/shares.ts';
import { type Answer, query, resultOf } from '../service-client/query.ts';
import type { ServiceHost } from '../service-client/supervisor.ts';
import { directoryOf, serveVm } from '../service-client/vms.ts';
import { type RequestOf, watcherTimeoutsMs } from '../service-protocol/calls.ts';
import { createMountPoints, identifyMountPoint } from './contents.ts';
import { updateLabClaims } from './port-claims.ts';
import { runUpkeep } from './upkeep-once.ts';

/** The service reports a thread that does not answer, so its own limit must end first. */
const replyMarginMs = 2_000;

interface WatcherHost extends ServiceHost {
  readonly labs: LabLocations;
  readonly env: { readonly [name: string]: string | undefined };
}

export function createShareWatchers(host: WatcherHost): ShareWatchers {
  const { bundles, env, labs } = host;
  /** A lab without a service has no watcher. */
  const confirm = (target: VmTarget, answer: Answer<unknown>): Result<void> => {
    const result = answer.kind === 'absent' ? ok(null) : resultOf(answer, directoryOf(target), host);
    return result.ok ? ok(undefined) : result;
  };
  return {
    async start(target, config) {
      const started = await serveVm(target, 'startWatcher', { config, script: join(bundles, 'watcher.cjs') });
      return started.ok ? ok(undefined) : started;
    },
    hold: async (target) => confirm(target, await ask(target, 'hold')),
    prepare: async (target) => reportOf(await ask(target, 'prepare'))?.upkeep ?? null,
    inspect: async (target) => reportOf(await ask(target, 'inspect')),
    stop: async (target) => confirm(target, await query(directoryOf(target), 'stopWatcher', { uuid: target.uuid })),
    claimPorts: updateLabClaims,
    labs,
    gitEnvironment: gitEnvironment(env),
    createMountPoints,
    identifyMountPoint,
    runUpkeep,
  };
}

function ask(target: VmTarget, method: RequestOf<'askWatcher'>['method']): Promise<Answer<WatcherReport | null>> {
  const request = { uuid: target.uuid, method, pid: process.pid };
  return query(directoryOf(target), 'askWatcher', request, { timeoutMs: watcherTimeoutsMs[method] + replyMarginMs });
}

function reportOf(answer: Answer<WatcherReport | null>): WatcherReport | null {
  return answer.kind === 'answered' ? answer.value : null;
}
