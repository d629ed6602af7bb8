// The warning about the handlers that a failed run of Ansible has lost.
import type { HandlerOnHost } from '../ansible/lost-handlers.ts';
import { oneLine } from '../base/text.ts';

const remedy =
  'For a true result, restore a snapshot from before the failure and run the playbook again, or start on a fresh node with --force-handlers';

export const handlerWarningTexts = {
  handlers_lost: (f: { lost: readonly HandlerOnHost[]; hasSucceeded: boolean }) =>
    f.hasSucceeded
      ? `the result may differ from that on a fresh node, because an earlier run lost handlers: ${listHandlers(f.lost)}. ${remedy}`
      : `handlers were notified, but did not run or failed: ${listHandlers(f.lost)}. A retry notifies them only if their tasks change something again. ${remedy}`,
};

/** Hosts that lack the same handlers share an entry. */
function listHandlers(lost: readonly HandlerOnHost[]): string {
  const hostsByList = new Map<string, readonly string[]>();
  for (const host of [...new Set(lost.map((each) => each.host))].sort()) {
    const list = lost
      .filter((each) => each.host === host)
      .map(({ handler }) => `"${handler}"`)
      .join(', ');
    hostsByList.set(list, [...(hostsByList.get(list) ?? []), host]);
  }
  return oneLine([...hostsByList].map(([list, hosts]) => `${list} on ${hosts.join(', ')}`).join('; '));
}
