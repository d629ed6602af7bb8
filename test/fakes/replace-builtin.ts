import { syncBuiltinESMExports } from 'node:module';
import { beforeEach } from 'vitest';

/**
 * Replaces named exports of Node's modules during each test of a file. Unlike `vi.mock`, this also reaches modules that
 * an earlier file has loaded. Each entry is a default export, which keeps the real functions, and its replacements.
 * Call it only once in a file.
 */
export function replaceBuiltin(...entries: readonly (readonly [module: object, replacements: object])[]): void {
  beforeEach(() => {
    const originals = entries.map(([module, replacements]) => {
      const real = Object.fromEntries(Object.keys(replacements).map((name) => [name, module[name]]));
      Object.assign(module, replacements);
      return [module, real];
    });
    syncBuiltinESMExports();
    for (const [module, real] of originals) Object.assign(module, real);
    return syncBuiltinESMExports;
  });
}
