import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Lab } from '../open-lab.ts';
import { installQemuWrapper } from './wrapper.ts';

export interface ShufflingQemu {
  /** The lab whose commands use the wrapper. */
  readonly lab: Lab;
  /** Reverses the order of data disks in later launches. */
  readonly turnAround: () => void;
}

const told = 'turn-around';

/** Installs a QEMU wrapper that can reverse the order of data disks. */
export function installShufflingQemu(lab: Lab): ShufflingQemu {
  const { bin, path } = installQemuWrapper(lab, 'shuffling', (at) => scriptFor(at.real, join(at.bin, told)));
  return {
    lab: lab.with({ env: { PATH: path } }),
    turnAround: () => {
      writeFileSync(join(bin, told), '');
    },
  };
}

/** List the arguments in reverse, one per line, then substitute them in that order. */
function scriptFor(real: string, flag: string): string {
  return `#!/bin/sh
[ -e '${flag}' ] || exec '${real}' "$@"
turned=''
for word; do
  case $word in *'"id":"disk-data'*) turned="$word
$turned" ;; esac
done
left=$#
while [ "$left" -gt 0 ]; do
  word=$1 left=$((left - 1))
  shift
  case $word in *'"id":"disk-data'*)
    word=\${turned%%
*}
    turned=\${turned#*
} ;;
  esac
  set -- "$@" "$word"
done
exec '${real}' "$@"
`;
}
