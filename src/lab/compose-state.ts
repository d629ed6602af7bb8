// The part of the composition root that the selection of a lab needs. The other ports depend on that selection.
import { addresses, routes } from '../backends/network/routing.ts';
import { ok, type Result, usageError } from '../core/errors/result.ts';
import { createManifestFiles } from '../host/project/manifest-files.ts';
import { directories, labRegistry } from '../host/state/lab-registry.ts';
import { createLayout, userHome } from '../host/state/layout.ts';
import { createStateStore } from '../host/state/store.ts';
import { createIdentifiers } from '../host/system/clock-ids.ts';
import { system } from '../host/system/platform.ts';
import type { LabLocation, LabPorts } from './environment.ts';
import { version } from './version.ts';

export { transliterate } from '../host/system/transliterate.ts';
export { createManifestFiles, directories, labRegistry, userHome };

export function composeState({
  env,
  home,
  selected,
  cwd,
}: LabLocation): Result<Pick<LabPorts, 'layout' | 'identifiers' | 'processes' | 'routing' | 'store'>> {
  // An empty value is usually a bug in a script. Falling back to the default could purge the wrong lab.
  if (home === null && env['PADDOCK_HOME'] === '') {
    return usageError('PADDOCK_HOME is set but empty; unset it or specify a directory');
  }
  const layout = createLayout({ env, home: selected?.home ?? home, cwd, uid: process.getuid?.() ?? 0 });
  if (!layout.ok) return layout;
  const ports = { layout: layout.value, identifiers: createIdentifiers(), processes: system.createProcesses() };
  return ok({ ...ports, routing: { addresses, routes }, store: createStateStore({ ...ports, version }) });
}
