// Describes the edits of the user's SSH configuration.
import { shellQuote } from '../../core/base/text.ts';
import { includeLine } from '../../core/guest/ssh.ts';
import { formatCommand } from '../../ui/errors.ts';
import { success } from '../../ui/outcomes.ts';
import type { View } from '../render.ts';

export const installView: View<'ssh-config install'> = (result, request) => {
  const { config, accountConfig, hosts, leftOut, fragment, included } = result;
  if (!included.ok) {
    // Print the Include line so that the user or a script can add it manually.
    const line = includeLine(fragment);
    const report = { json: { config, fragment, line }, text: line, status: 'error' as const };
    return { kind: 'failed', failures: included.failures, report };
  }
  const isReadBySsh = request.config === null && accountConfig === null;
  const ssh = isReadBySsh ? ['ssh'] : ['ssh', '-F', config];
  const cause = accountConfig === null ? '' : `ssh ignores HOME and reads ${accountConfig}; `;
  const names = hosts.flatMap((host) => host.names).filter((name) => !leftOut.includes(name));
  const [example] = names;
  return success({
    json: { config, fragment, outcome: included.value, installed: names, leftOut },
    text: [
      included.value === 'included'
        ? `${config} now includes the lab; Paddock keeps the entries up to date`
        : `${config} already includes the lab`,
      ...(names.length === 0 ? [] : [`installed: ${names.join(', ')}`]),
      ...leftOut.map((name) => `left out: ${name}, because your SSH configuration has an entry for that name`),
      ...(isReadBySsh ? [] : [`note: ${cause}to use this file, run: ${shellQuote(ssh)}`]),
      ...(example === undefined ? [] : [`next: ${shellQuote([...ssh, example])}`]),
    ].join('\n'),
  });
};

export const removeView: View<'ssh-config remove'> = (result, _request, { commandOptions }) =>
  success({
    json: result,
    text:
      result.outcome === 'excluded'
        ? `${result.config} no longer includes the lab; run ${formatCommand(['ssh-config', '--install'], commandOptions)} to add it again`
        : `${result.config} does not include the lab`,
  });
