// Runs before each test file. A helper module may be loaded only once per worker, so per-file hooks belong here.
import fc from 'fast-check';
import { afterAll, vi } from 'vitest';
import { readServiceBuild } from '../../scripts/lib/service-bundles.mjs';
import { removeModelRoot } from '../fakes/model-paths.ts';
import { removeTemporaryDirectories } from '../fakes/temporary-directory.ts';
import { checkout } from '../lab/checkout.ts';
import { seed } from './sampling.ts';
import { byTier } from './tiers.ts';

fc.configureGlobal({ seed, numRuns: byTier({ quick: 30, release: 100 }) });
// No test may query the name servers of the host.
process.env['PADDOCK_DNS_CHECK'] = 'off';
// No result may depend on the routes of the host.
process.env['PADDOCK_ROUTE_CHECK'] = 'off';
// Code that runs from the source talks to the built service. A test may build that again, so each call reads the hash.
Object.defineProperty(globalThis, 'PADDOCK_SERVICE_BUILD', {
  get: () => readServiceBuild(checkout),
  configurable: true,
});

afterAll(() => {
  vi.useRealTimers();
  vi.unstubAllEnvs();
  removeTemporaryDirectories();
  removeModelRoot();
});
