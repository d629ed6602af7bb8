/** Seeds every random choice in the tests. Each run prints it. `verify` sets it from the commit in the release tier. */
export const seed = Number(process.env['PADDOCK_TEST_SEED'] ?? 1);

if (!Number.isSafeInteger(seed) || seed < 0) throw new Error('PADDOCK_TEST_SEED must be a non-negative integer');

/** True in `npm run verify -- --release`, where every case runs. The quick tier takes samples. */
export const isRelease = process.env['PADDOCK_TEST_RELEASE'] === '1';
