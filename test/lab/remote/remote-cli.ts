// Runs the CLI as the client's user of `openRemoteHosts`.
import { commandsOf } from '../commands.ts';
import { openTerminal } from '../in-terminal.ts';
import type { RemoteHosts } from './remote-hosts.ts';

export function remoteCli(hosts: () => RemoteHosts) {
  return {
    ...commandsOf((args, options) => hosts().start(['paddock', ...args], options)),
    shell: (script, options) => hosts().start(['sh', '-c', script], options).finished,
    inTerminal(line) {
      const { asClient, project, env } = hosts();
      return openTerminal(line, { enter: [...asClient, 'env', '-C', project], cwd: '/', env });
    },
  };
}
