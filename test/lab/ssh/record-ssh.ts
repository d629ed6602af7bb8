import { mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Lab } from '../open-lab.ts';

/** A session over an open connection has a failing proxy command, and a control request has no port. */
const wrapper = `#!/bin/sh
for word; do
  [ "$word" != ProxyCommand=false ] || break
  [ "$previous" != -p ] || echo "$word" >>"$0.log"
  previous=$word
done
PATH=\${PATH#*:} exec ssh "$@"
`;

/** Returns the lab with an `ssh` that records the port of each new login. */
export function recordSsh(lab: Lab) {
  const directory = mkdtempSync(join(lab.folder, 'ssh-'));
  writeFileSync(join(directory, 'ssh'), wrapper, { mode: 0o755 });
  return {
    lab: lab.with({ env: { PATH: `${directory}:${lab.env.PATH}` } }),
    loginPorts: () => readFileSync(join(directory, 'ssh.log'), 'utf8').trim().split('\n').map(Number),
  };
}
