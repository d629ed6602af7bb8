// The checks on where users may save files.
import { fail, failure, ok, type Result } from '../../core/errors/result.ts';
import type { EnginePorts } from '../runtime/ports.ts';

/**
 * Rejects destinations inside the lab directory. A copy there could block a purge, be deleted with the lab, or overwrite
 * a key or the state.
 */
export async function requireOutsideLab(
  { home, layout }: Pick<EnginePorts, 'home' | 'layout'>,
  destinations: readonly string[],
): Promise<Result<void>> {
  for (const path of destinations) {
    if (await home.contains(path)) return fail(failure('path_in_home', { path, home: layout.home }));
  }
  return ok(undefined);
}

/** Rejects the destinations of a recursive copy that contain the lab directory, which the copy could overwrite. */
export async function requireNotAboveLab(
  { home, layout }: Pick<EnginePorts, 'home' | 'layout'>,
  directories: readonly string[],
): Promise<Result<void>> {
  for (const path of directories) {
    if (await home.isInside(path)) return fail(failure('path_above_home', { path, home: layout.home }));
  }
  return ok(undefined);
}
