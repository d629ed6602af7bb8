// Implements the Guest port with the system's OpenSSH client.
import pLimit from 'p-limit';
import type { Guest } from '../../ports/guest.ts';
import { searchPath } from '../system/exec.ts';
import {
  checkPooled,
  type ConnectionDependencies,
  disconnect,
  keepOldConnection,
  queryOldConnection,
  runPooled,
  runScriptPooled,
} from './connections.ts';
import { copyFiles } from './copy.ts';
import { assembleScript, captureInGuest, checkGuestTools, provisionGuest } from './exec.ts';
import { gatedCapture } from './gated-session.ts';
import { ensureControlKey, ensureLoginKey, pinHostKeys } from './keys.ts';
import { tryNewLogin } from './new-login.ts';
import { proxyThroughGuest } from './proxy.ts';
import { waitForGuest } from './readiness.ts';
import { runAttached, runCaptured } from './user-command.ts';

/** Bounds the memory used by ssh processes. A check's timeout starts when it leaves the queue. */
const maxConcurrentChecks = 20;

export function createGuest(deps: ConnectionDependencies): Guest {
  const limit = pLimit(maxConcurrentChecks);
  return {
    awaitReady: (target, wait, work) => waitForGuest(deps, target, { ...wait, work }),
    check: (target, signal) => limit(() => checkPooled(deps, target, signal)),
    tryNewLogin: (target, signal) => tryNewLogin(deps, target, signal),
    keepOldConnection: (target) => keepOldConnection(deps, target),
    queryOldConnection: (target, script, signal) => queryOldConnection(deps, target, { script, signal }),
    run: (target, command, options) => runAttached(deps, target, { command, ...options }),
    capture(target, run) {
      if (run.isJob === true) return runCaptured(deps, target, run);
      return runPooled(deps, target, {
        signal: run.signal,
        streams: 'piped',
        onError: (text, kind) => {
          run.onConnectionFailure?.(kind);
          return run.onOutput({ from: 'stderr', text });
        },
        run: (connected) => captureInGuest(deps, connected, run),
        runGated: gatedCapture(deps, run),
      });
    },
    disconnect: (uuid) => disconnect(deps, uuid),
    runScript: (target, run) => runScriptPooled(deps, target, run),
    provision: (target, run) => provisionGuest(deps, target, run),
    runStep: async (target, request) => (await import('./steps.ts')).runStepInGuest(deps, target, request),
    proxy: (target, request) => proxyThroughGuest(deps, target, request),
    copy: (target, options) => copyFiles(deps, target, options),
    pinHostKeys: (entries) => pinHostKeys(deps.keysDirectory, entries),
    requireTools: () => checkGuestTools(searchPath(process.env['PATH'])),
    readScript: (script) => assembleScript(deps, script),
    loginKey: () => ensureLoginKey(deps),
    controlKey: (name) => ensureControlKey(deps, name),
  };
}
