import { readFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { defineConfig } from 'vitest/config';
import { canIsolateNetwork } from './test/lab/network/network-namespace.ts';
import { needs } from './test/setup/needs.ts';

const { version } = JSON.parse(readFileSync(new URL('package.json', import.meta.url), 'utf8')) as { version: string };

const minute = 60_000;

/** For suites that reach no registry. Node parses these certificates on every start, which doubles its start-up time. */
const offline = { NODE_EXTRA_CA_CERTS: '' };

/**
 * A suite is the directory of that name in `test/`. The last one runs first. The release tier of `verify` starts each long
 * file on its own, by the weights in scripts/verify/weights.mjs.
 */
const suites = [
  // Each file may emulate a host, which needs a core to itself.
  { name: 'kvm', timeoutMs: 30 * minute, maxWorkers: 1 },
  // Large labs and full distributions: one file at a time.
  { name: 'stock', maxWorkers: 1 },
  { name: 'wide', maxWorkers: 1 },
  { name: 'smoke', maxWorkers: 2 },
  { name: 'real', maxWorkers: 2 },
  // Importing the source costs more than most of these tests, so the files in a worker share their modules.
  { name: 'sequence', isolate: false, env: offline },
  { name: 'crash', isolate: false, env: offline },
  { name: 'unit', isolate: false, env: offline },
  { name: 'compat', isolate: false, env: offline },
  // These tests spend half of their time waiting for timers and other processes.
  { name: 'contract', isolate: false, env: offline, maxWorkers: availableParallelism() + 2 },
];

export default defineConfig({
  define: { PADDOCK_VERSION: JSON.stringify(version) },
  test: {
    reporters: ['default'],
    coverage: { provider: 'v8', include: ['src/core/**', 'src/engine/**'] },
    globalSetup: ['test/setup/global.ts', 'test/setup/mirror.ts'],
    setupFiles: ['test/setup/each-file.ts'],
    tags: [
      { name: 'optional', description: 'May be skipped: needs something that the setup script cannot provide.' },
      { name: 'root', description: 'Skipped for an ordinary user.', ...needs('root', process.getuid() === 0) },
      {
        name: 'network-namespace',
        description: 'Skipped where the user cannot create one.',
        ...needs('root or user namespaces', canIsolateNetwork()),
      },
    ],
    // Like the timeouts of the suites, this limit only ends a hang, and must suffice on a busy machine.
    expect: { poll: { timeout: 2 * minute } },
    experimental: { fsModuleCache: true },
    // Taking the state lock stops V8's young generation from growing, which would slow every later test in the worker.
    execArgv: ['--min-semi-space-size=16'],
    // Vitest's default leaves one core idle.
    maxWorkers: '100%',
    projects: suites.map(({ timeoutMs = 10 * minute, ...suite }, index) => ({
      extends: true,
      test: {
        // Zero defers to the root setting, which `--maxWorkers` overrides.
        maxWorkers: 0,
        include: [`test/${suite.name}/**/*.test.{ts,tsx}`],
        ...suite,
        testTimeout: timeoutMs,
        hookTimeout: timeoutMs,
        sequence: { groupOrder: suites.length - index },
      },
    })),
  },
});
