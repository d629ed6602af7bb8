import type { Failure, Result } from '../../../../src/core/errors/result.ts';
import { describeFailure } from '../../../../src/core/errors/catalog.ts';
import { parseManifest } from '../../../../src/core/manifest/inventory.ts';
import { resolveManifest } from '../../../../src/core/manifest/resolve.ts';
import type { ResolvedLab } from '../../../../src/core/manifest/model.ts';

/** Parses and resolves a manifest. */
export function readText(text: string, file = 'paddock.yml'): Result<ResolvedLab> {
  const manifest = parseManifest(text, file);
  return manifest.ok ? resolveManifest(manifest.value) : manifest;
}

/** Resolves a valid manifest. Fails the test with the diagnostics if it is invalid. */
export function resolved(text: string): ResolvedLab {
  const result = readText(text);
  if (!result.ok) throw new Error(messages(result.failures).join('\n'));
  return result.value;
}

export function messages(failures: readonly Failure[]): readonly string[] {
  return failures.map((failure) => describeFailure(failure).message);
}

/** Returns the diagnostics of a manifest that must be invalid. */
export function diagnosticsOf(text: string): readonly Failure[] {
  const result = readText(text);
  if (result.ok) throw new Error('the manifest was accepted');
  return result.failures;
}

/** Builds a manifest with one host whose variables start at line 4, column 7. */
export function oneHost(...lines: readonly string[]): string {
  return ['all:', '  hosts:', '    10.10.10.10:', ...lines.map((line) => `      ${line}`), ''].join('\n');
}
