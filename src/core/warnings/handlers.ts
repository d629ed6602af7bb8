// The warning about the handlers that a failed run of Ansible has lost.
import type { HandlerOnHost } from '../ansible/lost-handlers.ts';
import { groupBy } from '../base/primitives.ts';
import { oneLine } from '../base/text.ts';
import { defineWarning } from './fields.ts';

const remedy =
  'For a true result, restore a snapshot from before the failure and run the playbook again, or start on a fresh node with --force-handlers';

export const handlerWarningTexts = {
  handlers_lost: defineWarning<{ lost: readonly HandlerOnHost[]; hasSucceeded: boolean }>(
    (f) =>
      f.hasSucceeded
        ? `the result may differ from that on a fresh node, because an earlier run lost handlers: ${listHandlers(f.lost)}. ${remedy}`
        : `handlers were notified, but did not run or failed: ${listHandlers(f.lost)}. A retry notifies them only if their tasks change something again. ${remedy}`,
    'A failed run of Ansible notified handlers that did not run, so the node may differ from a fresh one. Restore an earlier snapshot and run the playbook again, or start on a fresh node with --force-handlers.',
  ),
};

/** Hosts that lack the same handlers share an entry. */
function listHandlers(lost: readonly HandlerOnHost[]): string {
  const hostsByList = groupBy([...new Set(lost.map(({ host }) => host))].sort(), (host) =>
    lost.flatMap((each) => (each.host === host ? `"${each.handler}"` : [])).join(', '),
  );
  return oneLine([...hostsByList].map(([list, hosts]) => `${list} on ${hosts.join(', ')}`).join('; '));
}
