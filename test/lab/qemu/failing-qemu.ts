import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { LabState } from '../../../src/core/state/model.ts';
import type { Lab } from '../open-lab.ts';
import { installQemuWrapper } from './wrapper.ts';
import { parseState } from '../state/parse-state.ts';

/** A QEMU wrapper that answers capability queries but exits when it launches a VM. */
export interface FailingQemu {
  /** A PATH with the wrapper first. */
  readonly path: string;
  /** The latest state at the time of the node's last launch. */
  readonly documentAtLaunch: (node: string) => LabState;
}

/** The lines that the wrapper writes to stderr before it exits. */
export const failureLines = [
  'first the room went dark',
  'qemu-system-x86_64: then the disk could not be found',
] as const;

export function installFailingQemu(lab: Lab): FailingQemu {
  const { bin, path } = installQemuWrapper(lab, 'dying', (at) => scriptFor({ ...at, state: join(lab.home, 'state') }));
  return {
    path,
    documentAtLaunch: (node) => parseState(readFileSync(join(bin, `${node}.json`), 'utf8')),
  };
}

function scriptFor({ real, state, bin }: { readonly [name in 'real' | 'state' | 'bin']: string }): string {
  return `#!/bin/sh
case " $* " in *' -uuid '*) ;; *) exec '${real}' "$@" ;; esac
name=\${2#guest=}
cp "$(ls '${state}'/0*.json | tail -n 1)" '${bin}'/"$name".json
${failureLines.map((line) => `echo '${line}' >&2`).join('\n')}
exit 3
`;
}
