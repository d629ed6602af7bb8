/** Seeds every random choice in the tests. Each run prints it, and `PADDOCK_TEST_SEED` overrides it. */
export const seed = Number(process.env['PADDOCK_TEST_SEED'] ?? 1);

if (!Number.isSafeInteger(seed) || seed < 0) throw new Error('PADDOCK_TEST_SEED must be a non-negative integer');

/** True in `npm run verify -- --full`, where tests cover every case instead of a sample. */
export const isFull = process.env['PADDOCK_TEST_FULL'] === '1';

/** True in `npm run verify`, which has the smallest samples. */
export const isDefaultTier = !isFull && process.env['PADDOCK_TEST_RELEASE'] !== '1';
