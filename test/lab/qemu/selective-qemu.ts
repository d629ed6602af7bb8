import type { Lab } from '../open-lab.ts';
import { installQemuWrapper } from './wrapper.ts';

/** Installs a QEMU wrapper that answers capability queries but launches only the VMs with these UUIDs. */
export function installSelectiveQemu(lab: Lab, uuids: readonly string[]): { readonly path: string } {
  return installQemuWrapper(lab, 'picky', ({ real }) => {
    const known = uuids.map((uuid) => `*' -uuid ${uuid} '*) exec '${real}' "$@" ;;`).join('\n');
    return `#!/bin/sh
case " $* " in
${known}
*' -uuid '*) echo 'not this one' >&2; exit 3 ;;
*) exec '${real}' "$@" ;;
esac
`;
  });
}
