// Bundles the lab's service and its thread, and derives the service's protocol from them.
import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';

/**
 * `options` are those of esbuild for a CommonJS bundle. Returns the text of each file of dist/ by its name, and the hash
 * that a client must have as PADDOCK_SERVICE_BUILD.
 */
export async function bundleService(options) {
  const { build } = await import('esbuild');
  const bundle = (entry, own) => build({ ...options, ...own, entryPoints: [entry], write: false });
  const bundles = await Promise.all([
    bundle('src/backends/service/main.ts'),
    bundle('src/backends/service/watcher/main.ts', {
      define: { ...options.define, 'import.meta.dirname': '__dirname' },
      // Without an export, publint takes the text "disk import" for the syntax of an ES module.
      footer: { js: 'module.exports = {};' },
    }),
  ]);
  const [service, watcher] = bundles.map(({ outputFiles }) => outputFiles[0].text);
  const hash = createHash('sha256').update(service).update(watcher).digest('hex').slice(0, 16);
  // A file cannot contain its own hash, so the hash precedes the bundle.
  const header = `"use strict";const PADDOCK_SERVICE_BUILD="${hash}";\n`;
  return { hash, bundles, files: { 'service.cjs': header + service, 'watcher.cjs': watcher } };
}

/** The hash of the service that was last built in this checkout. */
export function readServiceBuild(root) {
  return /PADDOCK_SERVICE_BUILD="(\w+)"/u.exec(readFileSync(join(root, 'dist', 'service.cjs'), 'utf8'))?.[1];
}
