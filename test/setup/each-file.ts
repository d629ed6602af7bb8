// Runs before each test file. A helper module may be loaded only once per worker, so per-file hooks belong here.
import fc from 'fast-check';
import { afterAll, vi } from 'vitest';
import { removeModelRoot } from '../fakes/model-paths.ts';
import { removeTemporaryDirectories } from '../fakes/temporary-directory.ts';
import { seed } from './sampling.ts';
import { byTier } from './tiers.ts';

fc.configureGlobal({ seed, numRuns: byTier({ quick: 30, release: 100 }) });
// No test may query the name servers of the host.
process.env['PADDOCK_DNS_CHECK'] = 'off';
// No result may depend on the routes of the host.
process.env['PADDOCK_ROUTE_CHECK'] = 'off';

afterAll(() => {
  vi.useRealTimers();
  vi.unstubAllEnvs();
  removeTemporaryDirectories();
  removeModelRoot();
});
