// The input of set-up-system.sh, which installs Paddock's own units and boot scripts in a guest.
import { hasInternet } from '../spec/nics.ts';
import type { NodeRecord } from '../state/model.ts';

/** Raise it when the installed files change, so that existing guests get them at their next setup. */
const revision = 1;

/** `KEYWORD VALUE` lines for the boot hook and the `system` stage. They must not contain secrets or single quotes. */
export function systemLines(record: NodeRecord): readonly string[] {
  return [
    `revision ${revision}`,
    `internet ${hasInternet(record.spec) ? 'yes' : 'no'}`,
    `default-route ${record.spec.defaultRoute ?? 'management'}`,
  ];
}
