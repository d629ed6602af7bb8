// `ssh-config --install` and `--remove`, which edit the user's SSH configuration.
import { shellQuote } from '../core/base/text.ts';
import { includeLine } from '../core/guest/ssh.ts';
import { userSshConfig } from '../lab/user-ssh-config.ts';
import { operations } from '../operations/call.ts';
import { formatCommand } from '../ui/errors.ts';
import { success } from '../ui/outcomes.ts';
import type { CommandResult, Invocation } from './command.ts';

interface ConfigTarget {
  readonly path: string;
  readonly notes: readonly string[];
  /** The ssh command that reads this file. */
  readonly ssh: readonly string[];
}

export async function installConfig(config: string | null, invocation: Invocation): Promise<CommandResult> {
  const target = configTarget(config, invocation);
  const installed = await operations['ssh-config install']({ config: target.path }, invocation);
  if (!installed.ok) return installed;
  const { hosts, leftOut, fragment, included } = installed.value;
  const paths = { config: target.path, fragment };
  if (!included.ok) {
    // Print the Include line so that the user or a script can add it manually.
    const line = includeLine(fragment);
    const report = { json: { ...paths, line }, text: line, status: 'error' as const };
    return { kind: 'failed', failures: included.failures, report };
  }
  const names = hosts.flatMap((host) => host.names).filter((name) => !leftOut.includes(name));
  const [example] = names;
  return success({
    json: { ...paths, outcome: included.value, installed: names, leftOut },
    text: [
      included.value === 'included'
        ? `${target.path} now includes the lab; Paddock keeps the entries up to date`
        : `${target.path} already includes the lab`,
      ...(names.length === 0 ? [] : [`installed: ${names.join(', ')}`]),
      ...leftOut.map((name) => `left out: ${name}, because your SSH configuration has an entry for that name`),
      ...target.notes,
      ...(example === undefined ? [] : [`next: ${shellQuote([...target.ssh, example])}`]),
    ].join('\n'),
  });
}

export async function removeConfig(config: string | null, invocation: Invocation): Promise<CommandResult> {
  const { path } = configTarget(config, invocation);
  const excluded = await operations['ssh-config remove']({ config: path }, invocation);
  if (!excluded.ok) return excluded;
  return success({
    json: { config: path, ...excluded.value },
    text:
      excluded.value.outcome === 'excluded'
        ? `${path} no longer includes the lab; run ${formatCommand(['ssh-config', '--install'], invocation.commandOptions)} to add it again`
        : `${path} does not include the lab`,
  });
}

function configTarget(config: string | null, invocation: Invocation): ConfigTarget {
  const user = userSshConfig(invocation.env);
  const path = config ?? user.path;
  const other = config === null ? user.accountConfig : null;
  if (config === null && other === null) return { path, notes: [], ssh: ['ssh'] };
  const ssh = ['ssh', '-F', path];
  const cause = other === null ? '' : `ssh ignores HOME and reads ${other}; `;
  const note = `note: ${cause}to use this file, run: ${shellQuote(ssh)}`;
  return { path, notes: [note], ssh };
}
