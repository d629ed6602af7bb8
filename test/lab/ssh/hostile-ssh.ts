import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

/** Writes a user SSH configuration that Paddock must ignore. The file `pwned` appears if it is used. */
export function hostileSsh(home: string): void {
  const folder = join(home, '.ssh');
  mkdirSync(folder, { mode: 0o700 });
  const lines = [
    'Host *',
    '  User nobody',
    '  Port 1',
    '  HostName 192.0.2.1',
    `  ProxyCommand touch ${home}/pwned`,
    '  StrictHostKeyChecking ask',
    '  RequestTTY force',
    '  RemoteCommand false',
    '  IdentityFile /nonexistent',
    '  SendEnv *',
    // A common setting that omits the port, although all nodes share one address.
    '  ControlMaster auto',
    `  ControlPath ${home}/cm-%r@%h`,
    '  ControlPersist 60',
  ];
  writeFileSync(join(folder, 'config'), `${lines.join('\n')}\n`, { mode: 0o600 });
}
